// Reads a table through Jedis's cluster client. Each line of input has the number of reads.
import java.time.Duration;
import java.util.List;
import java.util.Set;
import redis.clients.jedis.*;
import redis.clients.jedis.commands.ProtocolCommand;

class TableReads {
  static void main(String[] args) {
    ProtocolCommand get = "TABLE.GET"::getBytes;
    var nodes = Set.of(new HostAndPort("127.0.0.1", Integer.parseInt(args[0])));
    var cluster = RedisClusterClient.builder().nodes(nodes).maxAttempts(20)
        .maxTotalRetriesDuration(Duration.ofSeconds(60))
        .clientConfig(DefaultJedisClientConfig.builder().timeoutMillis(30_000).build()).build();
    for (String line; (line = IO.readln()) != null;) {
      Object version = null;
      for (int i = Integer.parseInt(line); i > 0; i--) {
        var call = new CommandArguments(get).key("users").addObjects("COLUMNS", 1, "night", "FP32", "IDS", 1, 2, 3);
        version = ((List<?>) cluster.executeCommand(call)).get(2);
      }
      IO.println(version);
    }
    System.exit(0);
  }
}
