// Locks that are taken without blocking. A second view of the store stands for another thread.
import assert from "node:assert/strict";
import { sleep } from "../../../src/runtime/sleep.ts";
import { createStoreMemory, LockQueue, type Shard, Store } from "../../../src/store/store.ts";
import { until } from "../../support/polling.ts";

/** A wait on shared memory does not keep the event loop running. */
async function resultOf<Result>(running: Promise<Result>): Promise<Result> {
  let isSettled = false;
  const result = running.finally(() => {
    isSettled = true;
  });
  await until("the work has run", () => isSettled);
  return result;
}

function open() {
  const memory = createStoreMemory({ maxmemoryBytes: 2 ** 23, maxValueBytes: 1024, shardCount: 4 });
  const store = new Store(memory);
  const worker = new Store(memory);
  const isFree = (shard: Shard) => {
    if (!worker.tryHold(shard)) return false;
    worker.release(shard);
    return true;
  };
  return { store, worker, locks: new LockQueue(store), free: () => worker.shards.map(isFree) };
}

Deno.test("LockQueue gets busy shards before their holders can take them again", async () => {
  const { store, worker, locks, free } = open();
  const [, second, , fourth] = worker.shards;
  worker.hold(second);
  worker.hold(fourth);
  assert.equal(locks.tryRun(store.shards, "write", () => {}), null);
  const running = locks.run(store.shards, "write", free);
  await sleep(0);
  assert.deepEqual(free(), [true, false, true, false], "the first wait holds nothing");
  worker.release(second);
  assert.equal(worker.tryHold(second), false);
  while (free()[0]) await sleep(0);
  worker.release(fourth);
  assert.equal(worker.tryHold(fourth), false);
  assert.deepEqual(await resultOf(running), [false, false, false, false]);
  assert.deepEqual(free(), [true, true, true, true]);
});

Deno.test("LockQueue gives a shard up when its own thread blocks on it", async () => {
  const { store, worker, locks } = open();
  const order: string[] = [];
  worker.hold(worker.shards[0]);
  const running = locks.run(store.shards, "read", () => order.push("queued"));
  await sleep(0);
  worker.release(worker.shards[0]);
  store.changeAtomically(() => order.push("blocking"));
  await resultOf(running);
  assert.deepEqual(order, ["blocking", "queued"]);
});

Deno.test("LockQueue invalidates lock-free reads only for a write", async () => {
  const { store, locks } = open();
  const [shard] = store.shards;
  const begun = store.beginRead(shard);
  await locks.run([shard], "read", () => store.scanShard(shard, 0, 1, () => {}));
  assert.equal(store.validateRead(shard, begun), true);
  await assert.rejects(locks.run([shard], "write", () => assert.fail()));
  assert.equal(store.validateRead(shard, begun), false);
  assert.deepEqual(locks.tryRun([shard], "write", () => 1), { result: 1 });
});
