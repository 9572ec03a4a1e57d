// The checks of Lettuce.
import io.lettuce.core.*;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.json.JsonPath;
import io.lettuce.core.protocol.ProtocolVersion;
import io.lettuce.core.search.arguments.*;
import io.lettuce.core.support.caching.CacheAccessor;
import io.lettuce.core.support.caching.ClientSideCaching;
import java.util.List;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

class LettuceChecks extends Checks {
  private final Target target;
  private final RedisClient client;
  private StatefulRedisConnection<String, String> failover;

  LettuceChecks(Target target) {
    this.target = target;
    client = RedisClient.create(RedisURI.create(HOST, target.port()));
    client.setOptions(ClientOptions.builder()
        .protocolVersion(target.isResp3() ? ProtocolVersion.RESP3 : ProtocolVersion.RESP2).build());
  }

  void replies() {
    try (var connection = client.connect()) {
      var c = connection.sync();
      c.zadd("ranks", 1.5, "a");
      expect(c.zrangeWithScores("ranks", 0, -1).get(0).getScore(), 1.5);
      c.xadd("jobs", "a", "b");
      expect(c.xrange("jobs", Range.unbounded()).get(0).getBody(), "{a=b}");
      expect(c.clientTrackinginfo().getFlags(), "[OFF]");
      c.jsonSet("run", JsonPath.ROOT_PATH, "{\"done\":false,\"steps\":[4,5]}");
      expect(c.jsonType("run", JsonPath.of("$.*")), "[BOOLEAN, ARRAY]");
      expect(c.jsonArrlen("run", JsonPath.of("$.steps")), "[2]");
    }
  }

  void search() {
    try (var connection = client.connect()) {
      var c = connection.sync();
      c.ftCreate("notes", List.of(TextFieldArgs.builder().name("text").build()));
      c.hset("a", "text", "java");
      c.hset("b", "text", "rust");
      expect(c.ftSearch("notes", "Java, | please!").getResults().get(0).getId(), "a");
      var steps = AggregateArgs.builder().groupBy(AggregateArgs.GroupBy.of("text"))
          .withCursor(AggregateArgs.WithCursor.of(1L)).build();
      var page = c.ftAggregate("notes", "*", steps);
      expect(page.getReplies().get(0).getCount(), 2);
      expect(c.ftCursorread("notes", page.getCursor().get()).getReplies().get(0).size(), 1);
    }
  }

  void lock(String token) throws InterruptedException {
    try (var connection = client.connect()) {
      var c = connection.sync();
      for (int round = 0; round < LOCK_ROUNDS; round++) {
        while (c.set("lock", token, SetArgs.Builder.nx().ex(60)) == null) Thread.sleep(1);
        expect(c.incr("holders"), 1);
        c.decr("holders");
        expect(c.eval(UNLOCK, ScriptOutputType.INTEGER, new String[] {"lock"}, token), 1);
      }
    }
  }

  void cache() {
    var writers = Stream.generate(client::connect).limit(WRITERS).toList();
    var values = new ConcurrentHashMap<String, String>();
    var connection = client.connect();
    try (var reader = ClientSideCaching.enable(
        CacheAccessor.forMap(values), connection, TrackingArgs.Builder.enabled())) {
      for (int round = 0; round < CACHE_ROUNDS * WRITERS; round++) {
        writers.get(round % WRITERS).sync().set("cached", String.valueOf(round));
        // The invalidation precedes the reply to any later command.
        connection.sync().ping();
        expect(reader.get("cached"), round);
      }
      expect(values.keySet(), "[cached]");
    }
    writers.forEach(StatefulRedisConnection::close);
  }

  void write(String key) {
    if (failover == null) {
      failover = client.connect(RedisURI.Builder.sentinel(HOST, target.firstNode(), "main")
          .withSentinel(HOST, target.secondNode()).build());
    }
    expect(failover.sync().set(key, "1"), "OK");
  }
}
