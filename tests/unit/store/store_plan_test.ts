// Store sizing: shards per worker, address space per maxmemory, and the capacity of compact plans.
import assert from "node:assert/strict";
import { messagesReservationBytes } from "../../../src/pubsub/messages_memory.ts";
import { storeReservationBytes } from "../../../src/store/store_memory.ts";
import { overdraftBytes, planStore } from "../../../src/store/store_plan.ts";
import { openStore } from "../../support/store/store_access.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

const MIB = 2 ** 20, GIB = 2 ** 30;
const maxValueBytes = 512 * MIB;
/** From 16 MiB to 1 TiB, mostly not powers of two. */
const LIMITS = Array.from({ length: 117 }, (_, i) => Math.floor(16 * MIB * 1.1 ** i));

Deno.test("planStore() gives more workers more shards", () => {
  const shards = (workerCount: number) =>
    planStore({ maxmemoryBytes: 4 * GIB, maxValueBytes, workerCount }).shardCount;
  assert.deepEqual([1, 4, 8, 16, 64].map(shards), [16, 16, 32, 64, 256]);
});

Deno.test("the reservation is a bounded multiple of maxmemory", () => {
  for (const maxmemoryBytes of LIMITS) {
    const reserved = (isCompact: boolean) =>
      storeReservationBytes({ maxmemoryBytes, maxValueBytes, workerCount: 1, isCompact }) +
      messagesReservationBytes(maxmemoryBytes);
    const fixed = Math.min(4 * GIB, GIB + 24 * maxmemoryBytes);
    assert.ok(reserved(false) <= 9 * maxmemoryBytes + fixed, `${maxmemoryBytes}`);
    assert.ok(reserved(true) <= 3.5 * maxmemoryBytes + fixed, `${maxmemoryBytes}, compact`);
  }
});

Deno.test("every shard's bank has room for its share of maxmemory and the overdraft", () => {
  for (const maxmemoryBytes of LIMITS) {
    for (const isCompact of [false, true]) {
      const plan = planStore({ maxmemoryBytes, maxValueBytes, workerCount: 1, isCompact });
      const share = (maxmemoryBytes + overdraftBytes(maxmemoryBytes)) / plan.shardCount;
      assert.ok(
        Math.ceil(plan.shardCount / plan.homeCount) * share < plan.bankBytes,
        `${maxmemoryBytes}`,
      );
    }
  }
});

Deno.test("a compact store's index holds maxmemory and the overdraft in the smallest keys", () => {
  // The largest limit that gets the smallest index.
  const maxmemoryBytes = Math.floor(2.78 * MIB),
    sizing = { maxmemoryBytes, maxValueBytes: 0, isCompact: true, shardCount: 1 };
  assert.equal(planStore(sizing).reachBytes, 4 * MIB);
  assert.equal(planStore({ ...sizing, maxmemoryBytes: 2.8 * MIB }).reachBytes, 8 * MIB);
  const access = openStore(sizing), { account } = access.store;
  account.limitBytes = maxmemoryBytes + overdraftBytes(maxmemoryBytes);
  const key = new Uint32Array(1);
  while (access.put(new Uint8Array(key.buffer), new Uint8Array(0))) key[0]++;
  assert.ok(account.usedBytes > account.limitBytes - 128 * 1024, `${account.usedBytes}`);
  checkInvariants(access.store);
});

Deno.test("a store works with a number of banks that is no power of two", () => {
  const access = openStore({ maxmemoryBytes: 1.5 * GIB, isCompact: true });
  assert.equal(access.store.shards[0].banks.count, 3);
  const value = (i: number) => new Uint8Array(i % 50 === 0 ? MIB : i).fill(i);
  for (let i = 0; i < 300; i++) assert.ok(access.put(`key ${i}`, value(i)));
  for (let i = 0; i < 300; i++) assert.deepEqual(access.get(`key ${i}`), value(i));
  for (const { banks, pageMask } of access.store.shards) {
    assert.ok(banks.u8.every((_, bank) => (pageMask >>> banks.pageShift & bank) === bank));
    assert.ok(banks.u8[pageMask >>> banks.pageShift] !== undefined, "a torn page number");
  }
});
