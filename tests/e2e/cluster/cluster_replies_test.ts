// suite: long, alone
// Compares the replies that describe a cluster with those of a real Redis Cluster, before and after a restart.
import assert from "node:assert/strict";
import { needs, needsAll } from "../../support/needs.ts";
import { assertOvertakesHeartbeats } from "../../support/servers/heartbeat_order.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { startRedisCluster } from "../../support/servers/redis_cluster.ts";
import { locate, needsReference } from "../../support/servers/redis_server.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";

interface Node {
  readonly port: number;
}

/** Fields of Redis that describe its cluster bus, its replication buffers or its own kind of migration. */
const IS_OMITTED =
  /^(?:cluster_stats_|total_cluster_links_|cluster_slot_migration_|replica_full_sync_|master_(?:current_sync|total_sync|link_up|client)_|total_disconnect_)/;

/** Replaces what differs between any two clusters: IDs, ports, offsets and times. */
function shapeOf(reply: unknown): unknown {
  if (Array.isArray(reply)) return reply.map(shapeOf);
  if (typeof reply !== "string") return typeof reply;
  return reply.replace(/\b[0-9a-f]{40}\b/g, "ID").replace(/\b\d+\b/g, "0");
}

function fieldsOf(reply: unknown): string[] {
  return [...`${reply}`.matchAll(/^(\w+):/gm)].map(([, name]) => name);
}

async function describe(node: Node, primary: Node) {
  const id = `${await ask(primary, "CLUSTER", "MYID")}`, shapes: Record<string, unknown> = {};
  const lines = ["ROLE", "WAIT 0 1", "CLUSTER SLOTS", "CLUSTER MYID", "CLUSTER MYSHARDID"];
  for (const line of [...lines, "CLUSTER KEYSLOT a", "READONLY", "READWRITE", "ASKING"]) {
    shapes[line] = shapeOf(await ask(node, ...line.split(" ")));
  }
  shapes.SET = shapeOf(await ask(node, "SET", "a", "b"));
  shapes.REPLICAS = shapeOf(await ask(node, "CLUSTER", "REPLICAS", id));
  shapes.NODES = `${shapeOf(await ask(node, "CLUSTER", "NODES"))}`.split("\n").sort();
  const [shard] = shapeOf(await ask(node, "CLUSTER", "SHARDS")) as unknown[][];
  shapes.SHARDS = [...shard.slice(0, 3), (shard[3] as unknown[]).map(String).sort()];
  const hello = await ask(node, "HELLO") as unknown[];
  shapes.HELLO = ["mode", "role"].map((name) => hello[hello.indexOf(name) + 1]);
  const info = `${await ask(node, "INFO")}`;
  shapes.INFO = info.match(/^(?:redis_mode|cluster_enabled|role|master_link_status):\w+/gm);
  const fields = [
    ...fieldsOf(await ask(node, "INFO", "replication")),
    ...fieldsOf(await ask(node, "CLUSTER", "INFO")),
  ];
  return { shapes, fields };
}

async function assertAlike(ours: readonly Node[], theirs: readonly Node[]): Promise<void> {
  for (const i of [0, 1]) {
    const found = await describe(ours[i], ours[0]), expected = await describe(theirs[i], theirs[0]);
    assert.deepEqual(found.shapes, expected.shapes);
    const missing = expected.fields.filter((name) => !found.fields.includes(name));
    assert.deepEqual(missing.filter((name) => !IS_OMITTED.test(name)), []);
  }
}

Deno.test({
  name: "a primary and its replica describe themselves as Redis Cluster's do",
  ...needsAll(needs("nats-server"), needsReference()),
  async fn() {
    await using redis = await startRedisCluster(1, 1, locate("redis")!);
    await using group = await NodeGroup.start();
    const [first, second] = await group.addPair();
    // Redis lists a replica in CLUSTER SLOTS once it has reported an offset.
    await ask(redis.nodes[0], "SET", "a", "b");
    const untilListed = async (nodes: readonly Node[]) => {
      for (const node of nodes) await untilReply(node, /(127\.0\.0\.1.*){2}/, "CLUSTER", "SLOTS");
    };
    await untilListed([first, second, ...redis.nodes]);
    await assertAlike([first, second], redis.nodes);

    await group.stop(first);
    await group.primary();
    const restarted = await group.add("--port", `${first.port}`);
    await untilListed([second, restarted]);
    await untilReply(second, /state=online/, "INFO", "replication");
    await assertAlike([second, restarted], redis.nodes);

    using client = await connect(second.port);
    await assertOvertakesHeartbeats(group, async () => {
      const replies = await client.pipeline([["SET", "a", "c"], ["WAIT", "1", "0"]]);
      assert.deepEqual(replies.map(plain), ["+OK", 1]);
    });
  },
});
