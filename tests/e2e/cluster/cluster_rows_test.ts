// suite: long
// HMATRIX and HROWS in a real cluster at its defaults: while slots move and in a failover.
import assert from "node:assert/strict";
import { postCommand } from "../../support/clients/http_client.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { hmatrix, hrows, matrixOf, numbered } from "../../support/data/row_commands.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { ask, groupsOf, NodeGroup, WAIT_MS } from "../../support/servers/node_group.ts";
import type { RunningServer } from "../../support/servers/server.ts";

const KEYS = numbered("row:", 3000);
const FIELDS = numbered("f", 20);
const EXPECTED = String(KEYS.flatMap((_, i) => FIELDS.map((_, j) => i + j / 32)));

async function fill(node: RunningServer): Promise<void> {
  using client = await connect(node.port, { timeoutMs: WAIT_MS });
  await client.pipeline(
    KEYS.map((key, i) => ["HSET", key, ...FIELDS.flatMap((name, j) => [name, `${i + j / 32}`])]),
  );
}

async function giveHalf(from: RunningServer, nodes: readonly RunningServer[]): Promise<void> {
  await until(
    "slots move",
    async () => await ask(from, "CLUSTER", "GIVE", "2", "0-8191") === "+OK",
  );
  for (const node of nodes) {
    await until("slots have moved", async () => (await groupsOf(node)).includes("2: 0-8191"));
  }
}

/** Reads all rows from each node again and again, until `change` has ended. */
async function readDuring(
  nodes: readonly RunningServer[],
  change: Promise<unknown>,
): Promise<void> {
  let isOver = false;
  const readers = nodes.map(async ({ port }) => {
    using client = await connect(port, { timeoutMs: WAIT_MS });
    for (let isLast = false; !isLast;) {
      isLast = isOver;
      const [matrix, rows] = await client.pipeline([hmatrix(KEYS, FIELDS), hrows(KEYS, FIELDS)]);
      assert.ok(String(matrixOf(matrix).values) === EXPECTED, "HMATRIX has wrong rows");
      assert.ok(String(plain(rows)) === EXPECTED, String(plain(rows)).slice(0, 200));
    }
  });
  const changed = change.finally(() => {
    isOver = true;
  });
  await Promise.all([changed, ...readers]);
}

Deno.test(
  "every node answers for all keys while the cluster changes",
  needs("nats-server"),
  async () => {
    await using cluster = await NodeGroup.start();
    const [first, replica] = await cluster.addPair();
    await fill(first);
    await ask(first, "WAIT", "1", "0");
    await until(
      "the replica has all rows",
      async () => await ask(replica, "DBSIZE") === KEYS.length,
    );
    const second = await cluster.primary([await cluster.add("--cluster-group", "2")]);
    await until("the groups know each other", async () => (await groupsOf(second)).length === 2);
    await readDuring([first, replica, second], giveHalf(first, cluster.nodes));
    const { result } = await postCommand(replica.httpPort, hrows(KEYS, FIELDS)) as {
      result: string[];
    };
    assert.ok(String(result) === EXPECTED, "HTTP has wrong rows");
    await readDuring([replica, second], cluster.kill(first).then(() => cluster.primary([replica])));
  },
);

Deno.test(
  "a replica forwards a read that its consistency level forbids",
  needs("nats-server"),
  async () => {
    await using cluster = await NodeGroup.start();
    const [primary, replica] = await cluster.addPair();
    using client = await connect(replica.port, { timeoutMs: WAIT_MS });
    await ask(primary, "HSET", "row", "f", "1");
    await client.command("CLIENT", "CONSISTENCY", "STRONG");
    assert.deepEqual(plain(await client.command(...hrows(["row", "none"], ["f"]))), ["1", null]);
    assert.match(String(await ask(primary, "INFO", "commandstats")), /cmdstat_hrows:calls=1,/);
  },
);
