// Checks of Go's Redis clients. tests/support/clients/typed_clients.ts describes input and output.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
)

const (
	contenders = 3
	lockRounds = 10
	// Each writer has its own connection, so that some are on other workers than the reader.
	writers     = 3
	cacheRounds = 200
)

var ctx = context.Background()

type target struct {
	version   int
	address   string
	sentinels []string
}

type library interface {
	replies()
	search()
	lock()
	cache()
	write(key string)
}

func main() {
	address := func(index int) string { return "127.0.0.1:" + os.Args[index] }
	to := target{must(strconv.Atoi(os.Args[2])), address(3), []string{address(4), address(5)}}
	checks := map[string]library{
		"go-redis": &goRedisChecks{target: to},
		"rueidis":  &rueidisChecks{target: to},
	}[os.Args[1]]
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(run(checks, strings.Fields(lines.Text())))
	}
}

func run(checks library, words []string) (answer string) {
	defer func() {
		if failure := recover(); failure != nil {
			answer = strconv.Quote(fmt.Sprint(failure))
		}
	}()
	map[string]func(){
		"replies": checks.replies,
		"search":  checks.search,
		"lock":    checks.lock,
		"cache":   checks.cache,
		"write":   func() { checks.write(words[1]) },
	}[words[0]]()
	return "ok"
}

// contend runs work in several goroutines, and waits for them.
func contend(work func()) {
	var group sync.WaitGroup
	for range contenders {
		group.Go(work)
	}
	group.Wait()
}

func must[T any](value T, err error) T {
	if err != nil {
		fail(err.Error())
	}
	return value
}

// expect compares the printed forms of two values.
func expect(actual, expected any) {
	if fmt.Sprint(actual) != fmt.Sprint(expected) {
		fail(fmt.Sprintf("%v, not %v", actual, expected))
	}
}

func fail(reason string) {
	_, file, line, _ := runtime.Caller(2)
	panic(fmt.Sprintf("%s:%d: %s", file, line, reason))
}
