// The checks of rueidis, with its lock.
package main

import (
	"context"
	"strconv"
	"time"

	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
)

type rueidisChecks struct {
	target
	failover rueidis.Client
}

func (r *rueidisChecks) options() rueidis.ClientOption {
	return rueidis.ClientOption{
		InitAddress:       []string{r.address},
		AlwaysRESP2:       r.version == 2,
		DisableCache:      r.version == 2,
		PipelineMultiplex: -1,
	}
}

func (r *rueidisChecks) connect() rueidis.Client {
	return must(rueidis.NewClient(r.options()))
}

func (r *rueidisChecks) replies() {
	c := r.connect()
	defer c.Close()
	must(c.Do(ctx, c.B().Zadd().Key("ranks").ScoreMember().ScoreMember(1.5, "a").Build()).AsInt64())
	ranks := c.Do(ctx, c.B().Zrange().Key("ranks").Min("0").Max("-1").Withscores().Build())
	expect(must(ranks.AsZScores()), "[{a 1.5}]")
	must(c.Do(ctx, c.B().Xadd().Key("jobs").Id("*").FieldValue().FieldValue("a", "b").Build()).ToString())
	streams := must(c.Do(ctx, c.B().Xread().Streams().Key("jobs").Id("0").Build()).AsXRead())
	expect(streams["jobs"][0].FieldValues, "map[a:b]")
}

func (r *rueidisChecks) search() {
	c := r.connect()
	defer c.Close()
	create := c.B().FtCreate().Index("notes").OnJson().Schema().FieldName("$.text").As("text").Text()
	must(c.Do(ctx, create.Build()).ToString())
	must(c.Do(ctx, c.B().JsonSet().Key("a").Path("$").Value(`{"text":"go","version":1}`).Build()).ToString())
	// rueidis's object mapper raises an entity's version like this.
	save := rueidis.NewLuaScript("return redis.call('JSON.NUMINCRBY', KEYS[1], 'version', 1)")
	expect(must(save.Exec(ctx, c, []string{"a"}, nil).ToString()), 2)
	_, found, err := c.Do(ctx, c.B().FtSearch().Index("notes").Query("Go, | please!").Build()).AsFtSearch()
	expect(must(found, err)[0].Doc["$"], `{"text":"go","version":2}`)
}

func (r *rueidisChecks) lock() {
	c := r.connect()
	defer c.Close()
	limited, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	contend(func() {
		options := rueidislock.LockerOption{ClientOption: r.options()}
		// The default of 20 ms for each attempt is too short on a busy machine.
		options.TryNextAfter = time.Second
		locker := must(rueidislock.NewLocker(options))
		defer locker.Close()
		for range lockRounds {
			_, release, err := locker.WithContext(limited, "lock")
			expect(err, nil)
			expect(must(c.Do(ctx, c.B().Incr().Key("holders").Build()).AsInt64()), 1)
			must(c.Do(ctx, c.B().Decr().Key("holders").Build()).AsInt64())
			release()
		}
	})
}

func (r *rueidisChecks) cache() {
	reader := r.connect()
	defer reader.Close()
	read := func() rueidis.RedisResult {
		return reader.DoCache(ctx, reader.B().Get().Key("cached").Cache(), time.Hour)
	}
	for range writers {
		writer := r.connect()
		defer writer.Close()
		for round := range cacheRounds {
			must(writer.Do(ctx, writer.B().Set().Key("cached").Value(strconv.Itoa(round)).Build()).ToString())
			// The invalidation precedes the reply to any later command.
			must(reader.Do(ctx, reader.B().Ping().Build()).ToString())
			expect(must(read().ToString()), round)
		}
		expect(read().IsCacheHit(), true)
	}
}

func (r *rueidisChecks) write(key string) {
	if r.failover == nil {
		options := r.options()
		options.InitAddress = r.sentinels
		options.Sentinel.MasterSet = "main"
		r.failover = must(rueidis.NewClient(options))
	}
	must(r.failover.Do(ctx, r.failover.B().Set().Key(key).Value("1").Build()).ToString())
}
