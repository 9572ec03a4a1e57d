// The checks of Jedis.
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import redis.clients.jedis.*;
import redis.clients.jedis.csc.CacheConfig;
import redis.clients.jedis.json.Path2;
import redis.clients.jedis.params.SetParams;
import redis.clients.jedis.search.aggr.AggregationBuilder;
import redis.clients.jedis.search.aggr.Reducers;
import redis.clients.jedis.search.schemafields.TextField;

class JedisChecks extends Checks {
  private final Target target;
  private final JedisClientConfig config;
  private UnifiedJedis failover;

  JedisChecks(Target target) {
    this.target = target;
    config = DefaultJedisClientConfig.builder().timeoutMillis(60_000)
        .protocol(target.isResp3() ? RedisProtocol.RESP3 : RedisProtocol.RESP2).build();
  }

  private RedisClient connect() {
    return RedisClient.builder().hostAndPort(HOST, target.port()).clientConfig(config).build();
  }

  void replies() {
    try (var c = connect()) {
      c.zadd("ranks", 1.5, "a");
      expect(c.zrangeWithScores("ranks", 0, -1).get(0).getScore(), 1.5);
      c.xadd("jobs", StreamEntryID.NEW_ENTRY, Map.of("a", "b"));
      c.xgroupCreate("jobs", "team", new StreamEntryID(), false);
      expect(c.xinfoStreamFull("jobs").getGroups().get(0).getName(), "team");
      c.jsonSet("run", Path2.ROOT_PATH, "{\"done\":false,\"steps\":[4,5]}");
      expect(c.jsonType("run", Path2.of("done")), "[boolean]");
      expect(c.jsonToggle("run", Path2.of("done")), "[true]");
      expect(c.jsonArrIndex("run", Path2.of("steps"), 5), "[1]");
    }
  }

  void search() {
    try (var c = connect()) {
      c.ftCreate("notes", TextField.of("text"));
      c.hset("a", "text", "java");
      c.hset("b", "text", "rust");
      expect(c.ftInfo("notes").get("num_docs"), 2);
      expect(c.ftSearch("notes", "Java, | please!").getDocuments().get(0).get("text"), "java");
      var steps = new AggregationBuilder().groupBy("@text", Reducers.count().as("n")).cursor(1);
      var page = c.ftAggregate("notes", steps);
      expect(page.getTotalResults(), 2);
      expect(c.ftCursorRead("notes", page.getCursorId(), 1).getRow(0).getLong("n"), 1);
    }
  }

  void lock(String token) throws InterruptedException {
    try (var c = connect()) {
      for (int round = 0; round < LOCK_ROUNDS; round++) {
        while (c.set("lock", token, new SetParams().nx().ex(60)) == null) Thread.sleep(1);
        expect(c.incr("holders"), 1);
        c.decr("holders");
        expect(c.eval(UNLOCK, 1, "lock", token), 1);
      }
    }
  }

  void cache() {
    var writers = Stream.generate(this::connect).limit(WRITERS).toList();
    try (var reader = RedisClient.builder().hostAndPort(HOST, target.port()).clientConfig(config)
        .cacheConfig(CacheConfig.builder().build()).build()) {
      for (int round = 0; round < CACHE_ROUNDS * WRITERS; round++) {
        writers.get(round % WRITERS).set("cached", String.valueOf(round));
        // The invalidation precedes the reply to any later command.
        reader.ping();
        expect(reader.get("cached"), round);
      }
      reader.get("cached");
      expect(reader.getCache().getStats().getHitCount(), 1);
    }
    writers.forEach(RedisClient::close);
  }

  void write(String key) {
    if (failover == null) {
      var nodes = Set.of(
          new HostAndPort(HOST, target.firstNode()), new HostAndPort(HOST, target.secondNode()));
      failover = RedisSentinelClient.builder().masterName("main").sentinels(nodes)
          .clientConfig(config).build();
    }
    expect(failover.set(key, "1"), "OK");
  }
}
