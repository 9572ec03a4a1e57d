// The memory for a WAL record that exceeds the ring. A write is accepted only if it is reserved.
import assert from "node:assert/strict";
import { EffectRecorder } from "../../../src/persistence/effect_recorder.ts";
import { GroupCarrier } from "../../../src/persistence/group_carrier.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";
import { openStore } from "../../support/store/store_access.ts";

Deno.test("reserve() refuses more than the store has, and keeps the earlier reservation", () => {
  const { store } = openStore({ shardCount: 1 });
  const carrier = new GroupCarrier(store);
  assert.equal(carrier.reserve(2 ** 20), true);
  assert.equal(carrier.reserve(2 ** 30), false);
  assert.equal(carrier.holds(2 ** 20), true);
  carrier.discard();
  assert.equal(store.account.logBytes, 0);
});

Deno.test("a transaction's write is refused if its WAL record finds no memory", () => {
  const { store } = openStore({ shardCount: 1 });
  const recorder = new EffectRecorder(store, new Ring(createRingMemory(2 ** 20)));
  const admitted = store.changeAtomically(() =>
    [2 ** 20, 2 ** 30].map((bytes) => recorder.admitHeld(bytes))
  );
  assert.deepEqual(admitted, [true, false]);
});

Deno.test("a reservation grows under any shard's lock, and all its memory is freed afterwards", () => {
  const { store } = openStore({ shardCount: 2 });
  const carrier = new GroupCarrier(store);
  for (const shard of store.shards) {
    const bytes = (shard.number + 1) * 2 ** 20;
    store.lockWrite(shard);
    assert.ok(carrier.reserve(bytes) && carrier.reserve(bytes / 2));
    carrier.discard();
    assert.ok(carrier.holds(bytes));
    store.unlockWrite(shard);
  }
  carrier.discard();
  assert.equal(store.account.logBytes, 0);
});
