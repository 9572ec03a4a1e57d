// Which replies of a primary wait for the replication log at the level QUORUM.
import assert from "node:assert/strict";
import { SLOTS } from "../../../../src/bytes/slots.ts";
import { EffectRecorder } from "../../../../src/persistence/effect_recorder.ts";
import {
  createClusterMemory,
  NODE_PRIMARY,
  SharedClusterState,
} from "../../../../src/process/shared_cluster_state.ts";
import { createRingMemory, Ring } from "../../../../src/wal/ring.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";

function createPrimary() {
  // The cursors wrap during a test.
  const ring = new Ring(createRingMemory(2 ** 20, 2 ** 31 - 64));
  const cluster = new SharedClusterState(createClusterMemory(), ring);
  cluster.role = NODE_PRIMARY;
  cluster.slots.setOwners(1, new Uint16Array(SLOTS).fill(1));
  const path = new EnginePath(
    (store) =>
      Object.assign(new EffectRecorder(store, ring), { changedKeys: cluster.uncommittedKeys }),
    [],
    { cluster },
  );
  const reads = path.engine.readDependencies!;
  /** Runs commands as another client, whose replies are of no interest. */
  const write = (...lines: string[]) => {
    const { noteBatch } = reads;
    reads.noteBatch = () => {};
    assert.doesNotMatch(path.replies(`${lines.join("\r\n")}\r\n`), /^-/m);
    reads.noteBatch = noteBatch;
  };
  const commit = () => ring.setSynced(ring.tail);
  const waits = (...batches: string[]) => {
    reads.begin();
    for (const batch of batches) path.replies(`${batch}\r\n`);
    return !reads.isCommitted(path.session);
  };
  return { cluster, path, reads, write, commit, waits };
}

Deno.test("a read waits for the uncommitted writes of its own keys only", () => {
  const { write, commit, waits } = createPrimary();
  for (
    const [create, change] of [
      ["ping", "set k 1"],
      ["ping", "mset a 1 k 2"],
      ["set k 1", "del k"],
      ["set k 1", "expire k 100"],
      [`set k ${"x".repeat(20_000)}`, "setrange k 5 y"],
      ["set from 1", "rename from k"],
      ["ping", "hset k a 1"],
      ["hset k a 1", "hset k b 1"],
      ["rpush k a", "rpush k b"],
      ["sadd k a b", "srem k a"],
      ["zadd k 1 a", "zadd k 2 a"],
      ["xadd k * a 1", "xadd k * a 2"],
    ]
  ) {
    write("del k", create);
    commit();
    write(change);
    assert.equal(waits("ping\r\nget other\r\nmget x y\r\nhgetall z"), false, change);
    assert.equal(waits("exists other k"), true, change);
    commit();
    write("set another 1");
    assert.equal(waits("exists k"), false, change);
  }
});

Deno.test("a reply waits if it may show any uncommitted change", async () => {
  const { cluster, path, reads, write, commit, waits } = createPrimary();
  const after = (change: string) => (commit(), write(change));
  for (
    const command of [
      "dbsize",
      "randomkey",
      "set other 1",
      "sort_ro list by k*",
      "multi\r\nget k\r\nexec",
    ]
  ) {
    after("set k 1");
    assert.equal(waits(command), true, command);
  }
  for (const change of ["flushall", "swapdb 0 1"]) {
    after(change);
    assert.equal(waits("get other"), true, change);
  }
  commit();
  cluster.noteCatalogChange();
  assert.equal(waits("get other"), true, "a change of users");
  after("set k 1");
  assert.equal(waits("get k", "get other"), true, "an earlier batch of the same write");
  after("set k 1");
  assert.equal(waits("get other"), false);
  assert.equal(waits(), true, "a message that no command has caused");
  await path.lateReplies("blpop list 0.001\r\n");
  assert.equal(reads.isCommitted(path.session), false, "a late reply");
  assert.equal(waits("get other"), true, "a batch after a late reply");
});
