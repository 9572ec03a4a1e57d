// The WAL ring: every length at every offset, wrapping cursors, credit, and the consumer's view and
// waits.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { createRingMemory, Ring, unitsOf } from "../../../src/wal/ring.ts";
import { until } from "../../support/polling.ts";

const RING_BYTES = 4096;

function group(lengthBytes: number, seed: number): Uint8Array {
  const bytes = new Uint8Array(lengthBytes + 8);
  for (let i = 0; i < bytes.length; i++) bytes[i] = Math.imul(i + 1, 31) + seed;
  return bytes;
}

for (const cursorStart of [0, 2 ** 31 - 64, 2 ** 32 - 64]) {
  Deno.test(`Ring returns records of every length across its end, from cursor ${cursorStart}`, () => {
    const ring = new Ring(createRingMemory(RING_BYTES, cursorStart));
    assert.equal(ring.head, cursorStart | 0);
    // The cycle of lengths is coprime to the ring's size, so each length occurs at many offsets,
    // including wrapped ones.
    for (
      let round = 0, lengthBytes = 1;
      round < 4000;
      round++, lengthBytes = lengthBytes % (round < 2000 ? 97 : 997) + 1
    ) {
      const bytes = group(lengthBytes, round), units = unitsOf(lengthBytes);
      assert.ok(ring.takeCredit(units));
      const seen = ring.tail;
      assert.equal(ring.append(bytes, new DataView(bytes.buffer), lengthBytes, false), units);
      assert.equal(ring.recordAt(seen), lengthBytes, `round ${round}`);
      assert.ok(!ring.isSynced(ring.tail));
      const copied = new Uint8Array(units * 8);
      ring.copy(seen, ring.tail, copied, 0);
      assert.deepEqual(copied.subarray(8, 8 + lengthBytes), bytes.subarray(0, lengthBytes));
      assert.ok(copied.subarray(8 + lengthBytes).every((byte) => byte === 0xc0), `round ${round}`);
      ring.consume(ring.tail);
      ring.setSynced(ring.head);
      assert.ok(ring.isSynced(ring.tail) && ring.isEmpty);
      assert.equal(ring.recordAt(ring.head), -1, "an earlier lap's bytes look like nothing");
    }
  });
}

Deno.test("Ring grants no more credit than its size, and all of it again once consumed", () => {
  const ring = new Ring(createRingMemory(RING_BYTES, 2 ** 31 - 3)), bytes = group(120, 1);
  const view = new DataView(bytes.buffer), units = unitsOf(120);
  for (let lap = 0; lap < 3; lap++) {
    let groups = 0;
    while (ring.takeCredit(units)) {
      ring.append(bytes, view, 120, false);
      groups++;
    }
    assert.equal(groups, Math.floor(RING_BYTES / 8 / units));
    let cursor = ring.head;
    for (let i = 0; i < groups; i++) {
      assert.equal(ring.recordAt(cursor), 120);
      cursor = (cursor + units) | 0;
    }
    assert.equal(cursor, ring.tail);
    ring.consume(cursor);
  }
  assert.ok(ring.takeCredit(RING_BYTES / 8));
  assert.ok(!ring.takeCredit(1));
});

/**
 * Runs `gather()` in another thread while `append()` adds records one at a time, and returns what
 * it found.
 */
async function gathered(
  units: number,
  timeoutMs: number,
  append: (one: () => void) => Promise<void>,
): Promise<{ foundUnits: number; tookMs: number }> {
  const memory = createRingMemory(RING_BYTES, 2 ** 31 - 5), ring = new Ring(memory);
  const url = new URL("ring_gather_worker.ts", import.meta.url);
  const worker = new Worker(url, { type: "module" });
  const found = new Promise<{ foundUnits: number; tookMs: number }>((resolve) => {
    worker.onmessage = ({ data }) => resolve(data);
  });
  worker.postMessage({ memory, units, timeoutMs });
  const bytes = group(8, 1), view = new DataView(bytes.buffer);
  await append(() => {
    assert.ok(ring.takeCredit(unitsOf(8)));
    ring.append(bytes, view, 8, false);
    ring.wake();
  });
  const result = await found;
  worker.terminate();
  return result;
}

const pause = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));
/** A thread that waits this long was never woken. */
const FOR_EVER_MS = 60_000;

Deno.test("Ring.gather() is woken by the record that reaches its target, and by none before", async () => {
  const enough = unitsOf(8) * 10;
  const { foundUnits, tookMs } = await gathered(enough, FOR_EVER_MS, async (one) => {
    for (let i = 0; i < 10; i++) {
      one();
      await pause(20);
    }
  });
  assert.equal(foundUnits, enough);
  assert.ok(tookMs < FOR_EVER_MS / 2, `${tookMs} ms`);
});

Deno.test("Ring.gather() times out, and does not wait if its target is already reached", async () => {
  const late = await gathered(unitsOf(8) * 10, 50, (one) => Promise.resolve(one()));
  assert.equal(late.foundUnits, unitsOf(8));
  const ring = new Ring(createRingMemory(RING_BYTES));
  assert.ok(ring.takeCredit(unitsOf(8)));
  const bytes = group(8, 1);
  ring.append(bytes, new DataView(bytes.buffer), 8, false);
  ring.gather(0, FOR_EVER_MS);
  ring.gather(unitsOf(8), FOR_EVER_MS);
  assert.equal(ring.inFlightUnits, unitsOf(8));
});

Deno.test("sleepAsync() lasts until the ring is woken", async () => {
  const ring = new Ring(createRingMemory(4096));
  const sleeping = ring.sleepAsync(60_000, () => false);
  assert.equal(await Promise.race([sleeping, setImmediate("asleep")]), "asleep");
  ring.wake();
  await Promise.all([sleeping, setImmediate()]);
});

Deno.test("a command that waits for the WAL continues once the ring or the disk has space", async () => {
  const ring = new Ring(createRingMemory(RING_BYTES));
  assert.ok(ring.takeCredit(ring.capacityUnits));
  ring.setSpace(1);
  for (const free of [() => ring.returnCredit(1), () => ring.setSpace(2 ** 20)]) {
    const woken = ring.creditChanged(Infinity).then(() => "woken");
    assert.equal(await Promise.race([woken, setImmediate("waiting")]), "waiting");
    free();
    await until(
      "the wake-up",
      async () => await Promise.race([woken, setImmediate("waiting")]) === "woken",
    );
  }
});

Deno.test("after mark(), an earlier sync does not count as a sync of the whole ring", () => {
  const ring = new Ring(createRingMemory(RING_BYTES));
  assert.ok(ring.isSynced(ring.tail));
  ring.mark();
  assert.ok(!ring.isSynced(ring.tail));
});

Deno.test("createRingMemory() refuses a size at which positions would not wrap correctly", () => {
  assert.throws(() => createRingMemory(3 * RING_BYTES), /not a power of/);
});
