// suite: long
// Fragmentation over cycles of filling, overwriting with changing sizes, and expiry. The memory per
// live byte must not grow.
//
// MAYFLY_SIM_CYCLES=24 runs it for longer. The ratios are printed.
import assert from "node:assert/strict";
import { openStore, randomFrom } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { SEED } from "../support/seed.ts";

const CYCLES = Number(Deno.env.get("MAYFLY_SIM_CYCLES") ?? 5);
const KEYS = 20_000, CHANGES_PER_PHASE = 20_000;
/** The mean value size in each phase of a cycle. */
const PHASE_BYTES = [300, 40, 1500, 120, 4000, 20, 700, 300];
/** The number of background compaction steps in 15 seconds. */
const TURNS = 300;
const CYCLE_MS = 1_000_000;
/** The allowed growth from the first cycle to the last. */
const GROWTH_MAX = 1.15;

Deno.test("memory per live byte is stable over cycles of fill, churn and expiry", () => {
  console.log(`seed ${SEED}, ${CYCLES} cycles`);
  const access = openStore({ maxmemoryBytes: 128 * 2 ** 20, shardCount: 1 }), { store } = access;
  // Use one shard. With many, their nearly empty pages would dominate the measurement.
  const random = randomFrom(SEED), live = new Map<number, number>();
  const perByte: number[] = [], reserved: number[] = [];
  const put = (key: number, bytes: number, expiresAtMs: number) => {
    const name = `key:${key}`;
    assert.ok(
      access.put(name, new Uint8Array(bytes), { expiresAtMs }),
      `no room for ${bytes} bytes`,
    );
    live.set(key, name.length + bytes);
  };
  const liveBytes = () => [...live.values()].reduce((sum, bytes) => sum + bytes, 0);
  for (let cycle = 0; cycle < CYCLES; cycle++) {
    const endMs = (cycle + 1) * CYCLE_MS;
    for (let key = 0; key < KEYS; key++) put(key, 1 + random.below(600), endMs);
    for (const bytes of PHASE_BYTES) {
      for (let change = 0; change < CHANGES_PER_PHASE; change++) {
        const key = random.below(KEYS);
        if (change % 5 === 4) {
          access.remove(`key:${key}`);
          live.delete(key);
        } else put(key, 1 + random.below(bytes * 2), endMs);
      }
    }
    // Compact as the background task does, twenty times a second.
    for (let turn = 0; turn < TURNS; turn++) {
      store.shards.forEach((each) => store.compactor.compactInBackground(each, endMs - 1));
    }
    checkInvariants(store);
    const { usedBytes, freePageBytes } = store.totals();
    perByte.push(usedBytes / liveBytes());
    reserved.push((usedBytes + freePageBytes) / liveBytes());
    for (const shard of store.shards) store.sweepAll(shard, endMs);
    live.clear();
    assert.equal(store.entryCounts(0).entries, 0);
    const left = store.totals();
    assert.ok(left.usedBytes < 2 ** 20, `${left.usedBytes} bytes are in use and nothing is stored`);
  }
  console.log(`used memory per live byte: ${perByte.map((each) => each.toFixed(3)).join(" ")}`);
  console.log(`and with free pages: ${reserved.map((each) => each.toFixed(3)).join(" ")}`);
  const last = CYCLES - 1;
  assert.ok(perByte[last] <= perByte[0] * GROWTH_MAX, `${perByte[last]}, at first ${perByte[0]}`);
  assert.ok(reserved[last] <= reserved[0] * GROWTH_MAX, `${reserved[last]}, first ${reserved[0]}`);
});
