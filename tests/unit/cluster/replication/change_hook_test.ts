// Changes that arrive through the replication log reach watches, blocked clients and leases.
import assert from "node:assert/strict";
import { LocalCluster } from "../../../support/engine/local_node.ts";
import { until } from "../../../support/polling.ts";

// Waits on shared memory outlive a test.
const OPTIONS = { sanitizeOps: false, sanitizeResources: false };
const ABORTED = "+OK\r\n+QUEUED\r\n*-1\r\n";

/** A command that creates the key `k`, and one that changes it, for each kind of effect. */
const CHANGES = [
  ["set k 1", "set k 1"],
  ["set k 1", `set k ${"x".repeat(20_000)}`],
  ["set k 1", "mset other 1 k 2"],
  [`set k ${"x".repeat(20_000)}`, "setrange k 3 y"],
  ["set k 1", "expire k 1000"],
  ["hset k a 1", "hset k b 2"],
  ["hset k a 1 b 2", "hdel k b"],
  ["hset k a 1", "hexpire k 1000 fields 1 a"],
  ["sadd k a", "sadd k b"],
  ["zadd k 1 a", "zincrby k 1 a"],
  ["rpush k a b", "lpop k"],
  ["xadd k * a 1", "xadd k * a 2"],
  ["json.set k $ [1]", "json.arrappend k $ 2"],
  ["sadd k a", "sunionstore k k"],
];

Deno.test("a replica's clients see replicated changes as local ones", OPTIONS, async (test) => {
  await using cluster = new LocalCluster();
  const primary = cluster.add(1);
  await until("it is primary", () => primary.node.member.role === "primary");
  const replica = cluster.add(1);
  await until("the replica is ready", () => replica.isReady);
  const replicate = async (...lines: string[]) => {
    for (const line of lines) {
      assert.doesNotMatch(String(await primary.ask(...line.split(" "))), /^-/);
    }
    await primary.committed();
    const { sequence } = primary.node.member.last;
    await until("it is applied", () => replica.node.member.last.sequence >= sequence);
  };
  const exec = () => replica.run("multi", "ping", "exec");

  await test.step("every kind of effect breaks a watch on its key, and on no other", async () => {
    for (const [create, change] of CHANGES) {
      await replicate("del k", create);
      replica.run("watch k");
      await replicate(change);
      assert.equal(exec(), ABORTED, change.slice(0, 30));
    }
    replica.run("watch k");
    await replicate("set other 2");
    assert.notEqual(exec(), ABORTED);
  });

  await test.step("a key that is created and deleted again breaks a watch", async () => {
    replica.run("watch brief");
    await replicate("set brief 1", "del brief");
    assert.equal(exec(), ABORTED);
  });

  await test.step("a change ends the key's lease", async () => {
    const { store } = replica, bytes = new TextEncoder().encode("leased..");
    const hash = store.hash(new DataView(bytes.buffer), 0, 6, 0), shard = store.shardOf(hash);
    const key = { hash, database: 0, bytes: bytes.subarray(0, 6) };
    store.leases.take(shard, key, 7, 60_000);
    await replicate("set leased 1");
    assert.equal(store.leases.isValid(shard, key, 7), false);
  });

  await test.step("SWAPDB serves a client that is blocked on a stream", async () => {
    await replicate("select 1", "xadd events 1-1 a b", "select 0");
    const reading = replica.ask("XREAD", "BLOCK", "20000", "STREAMS", "events", "0");
    await replicate("swapdb 0 1");
    assert.deepEqual(await reading, [["events", [["1-1", ["a", "b"]]]]]);
  });
});
