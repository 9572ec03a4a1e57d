// The checks of go-redis.
package main

import (
	"crypto/rand"
	"time"

	"github.com/redis/go-redis/v9"
)

var unlock = redis.NewScript(
	"return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0")

type goRedisChecks struct {
	target
	failover *redis.Client
}

func (g *goRedisChecks) connect() *redis.Client {
	return redis.NewClient(&redis.Options{Addr: g.address, Protocol: g.version, ReadTimeout: time.Minute})
}

func (g *goRedisChecks) replies() {
	c := g.connect()
	defer c.Close()
	must(c.ZAdd(ctx, "ranks", redis.Z{Score: 1.5, Member: "a"}).Result())
	expect(must(c.ZRangeWithScores(ctx, "ranks", 0, -1).Result()), "[{1.5 a}]")
	must(c.XAdd(ctx, &redis.XAddArgs{Stream: "jobs", ID: "1-1", Values: []string{"a", "b"}}).Result())
	must(c.XGroupCreate(ctx, "jobs", "team", "0").Result())
	expect(must(c.XInfoStreamFull(ctx, "jobs", 1).Result()).Groups[0].Lag, 1)
	expect(must(c.ClientInfo(ctx).Result()).Resp, g.version)
	expect(must(c.Command(ctx).Result())["get"].Arity, 2)
	must(c.JSONSet(ctx, "run", "$", `{"n":1,"steps":[4,5]}`).Result())
	expect(must(c.JSONNumIncrBy(ctx, "run", "$.n", 2).Result()), "[3]")
	expect(must(c.JSONArrIndex(ctx, "run", "$.steps", 5).Result()), "[1]")
}

func (g *goRedisChecks) search() {
	c := g.connect()
	defer c.Close()
	text := &redis.FieldSchema{FieldName: "text", FieldType: redis.SearchFieldTypeText, NoStem: true}
	must(c.FTCreate(ctx, "notes", &redis.FTCreateOptions{}, text).Result())
	must(c.HSet(ctx, "a", "text", "go").Result())
	must(c.HSet(ctx, "b", "text", "rust").Result())
	info := must(c.FTInfo(ctx, "notes").Result())
	expect(info.NumDocs, 2)
	expect(info.Attributes[0].NoStem, true)
	expect(info.CursorStats.IndexCapacity, 128)
	expect(must(c.FTSearch(ctx, "notes", "Go, | please!").Result()).Docs[0].Fields, "map[text:go]")
	count := []redis.FTAggregateReducer{{Reducer: redis.SearchCount, As: "n"}}
	steps := &redis.FTAggregateOptions{GroupBy: []redis.FTAggregateGroupBy{{Reduce: count}}}
	expect(must(c.FTAggregateWithArgs(ctx, "notes", "*", steps).Result()).Rows[0].Fields, "map[n:2]")
}

func (g *goRedisChecks) lock() {
	c := g.connect()
	defer c.Close()
	contend(func() {
		token := rand.Text()
		for range lockRounds {
			for !must(c.SetNX(ctx, "lock", token, time.Minute).Result()) {
				time.Sleep(time.Millisecond)
			}
			expect(must(c.Incr(ctx, "holders").Result()), 1)
			must(c.Decr(ctx, "holders").Result())
			expect(must(unlock.Run(ctx, c, []string{"lock"}, token).Int()), 1)
		}
	})
}

func (g *goRedisChecks) cache() {
	cache := &redis.ClientSideCacheConfig{MaxEntries: 10}
	reader := redis.NewClient(&redis.Options{Addr: g.address, PoolSize: 1, ClientSideCacheConfig: cache})
	defer reader.Close()
	for range writers {
		writer := g.connect()
		defer writer.Close()
		for round := range cacheRounds {
			must(writer.Set(ctx, "cached", round, 0).Result())
			// The invalidation precedes the reply to any later command.
			must(reader.Ping(ctx).Result())
			expect(must(reader.Get(ctx, "cached").Result()), round)
		}
		hits := func() string { return must(writer.InfoMap(ctx, "stats").Result())["Stats"]["keyspace_hits"] }
		before := hits()
		must(reader.Get(ctx, "cached").Result())
		expect(hits(), before)
	}
}

func (g *goRedisChecks) write(key string) {
	if g.failover == nil {
		g.failover = redis.NewFailoverClient(
			&redis.FailoverOptions{MasterName: "main", SentinelAddrs: g.sentinels, Protocol: g.version})
	}
	must(g.failover.Set(ctx, key, "1", 0).Result())
}
