// suite: long
// The cluster clients of redis-py, ioredis and Jedis route a table's reads by its name, and outlast a failover.
import assert from "node:assert/strict";
import { Cluster, Command } from "ioredis";
import { LineClient } from "../../support/clients/cluster_clients.ts";
import { buildJava } from "../../support/clients/java_programs.ts";
import { BY_ID, nightFile, table } from "../../support/data/versioned_tables.ts";
import { needs, needsAll, needsFound, pythonWith } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { startThreeGroups } from "../../support/servers/table_cluster.ts";

/** Feast's environment has redis-py 7, whose cluster client retries without its backoff. */
const PYTHON = pythonWith("redis", "pyarrow", "polars");
const PROGRAMS = needsAll(
  needs("javac"),
  needs("mvn"),
  needs("nats-server"),
  needsFound(PYTHON !== null, "python3 module polars"),
);
const READS = 3000;
const CALL = ["users", "COLUMNS", 1, "night", "FP32", "IDS", 1, 2, 3];
const PYTHON_READS = `
import random, sys
from redis import RedisCluster
from redis.backoff import ConstantBackoff
from redis.retry import Retry

r = RedisCluster("127.0.0.1", int(sys.argv[1]), retry=Retry(ConstantBackoff(0.2), 100))
for line in sys.stdin:
    if line.startswith("replicas"):
        for _ in range(60):
            r.execute_command("TABLE.GET", *${
              JSON.stringify(CALL)
            }, target_nodes=random.choice(r.nodes_manager.slots_cache[r.keyslot("users")]))
        print("done", flush=True)
        continue
    for _ in range(int(line)):
        reply = r.execute_command("TABLE.GET", *${JSON.stringify(CALL)})
    print(reply[2], flush=True)
`;

Deno.test("cluster clients route by the name, and outlast a failover", PROGRAMS, async (test) => {
  using folder = new DataDirectory();
  const [java, ...javaArgs] = await buildJava(folder.path, "TableReads");
  await using cluster = await NodeGroup.start();
  const { primaries, replicas } = await startThreeGroups(cluster);
  const { port } = primaries[2];
  await table(0, primaries[0], "load", "users", nightFile(folder, 1, 5000), ...BY_ID);
  await using python = new LineClient(PYTHON!, "-c", PYTHON_READS, port);
  await using jedis = new LineClient(java, ...javaArgs, port);
  const ioredis = new Cluster([{ host: "127.0.0.1", port }], {
    enableReadyCheck: false,
    maxRedirections: 100,
  }).on("error", () => {});
  using _ = { [Symbol.dispose]: () => ioredis.disconnect() };
  /** Each returns the version of its last reply. */
  const clients: Record<string, () => Promise<unknown>> = {
    "redis-py": () => python.ask(`${READS}`),
    Jedis: () => jedis.ask(`${READS}`),
    ioredis: async () => {
      const read = (): unknown =>
        ioredis.sendCommand(
          Object.assign(new Command("TABLE.GET", CALL), { getKeys: () => ["users"] }),
        );
      for (let i = 1; i < READS; i++) await read();
      return (await read() as unknown[])[2];
    },
  };
  for (const [name, read] of Object.entries(clients)) {
    await test.step(`${name} asks only the table's primary`, async () => {
      const forwardedBefore = await cluster.nats.messageCount();
      await ask(primaries[0], "CONFIG", "RESETSTAT");
      assert.equal(Number(await read()), 1);
      assert.match(
        `${await ask(primaries[0], "INFO", "commandstats")}`,
        new RegExp(`cmdstat_table.get:calls=${READS},`),
      );
      assert.ok(
        await cluster.nats.messageCount() - forwardedBefore < READS,
        "no read crosses NATS",
      );
    });
  }
  await test.step("redis-py can spread its reads over the replicas", async () => {
    await python.ask("replicas");
    assert.match(`${await ask(replicas[0], "INFO", "commandstats")}`, /cmdstat_table\.get/);
  });
  await test.step("no read fails while the manifest's primary is replaced", async () => {
    await untilReply(replicas[0], /master_link_status:up/, "INFO", "replication");
    await cluster.kill(primaries[0]);
    const versions = await Promise.all(Object.values(clients).map((read) => read()));
    assert.deepEqual(versions.map(Number), [1, 1, 1]);
  });
});
