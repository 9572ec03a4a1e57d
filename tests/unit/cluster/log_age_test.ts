// Which batches of the replication log make a snapshot due by age.
import assert from "node:assert/strict";
import { LogAge } from "../../../src/cluster/log_age.ts";
import { SnapshotAge } from "../../../src/persistence/snapshot_age.ts";
import { RECORD_HEADER_BYTES } from "../../../src/wal/record.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";
import { START_MS } from "../../support/stopped_clock.ts";

const AGE_MS = 3_600_000;
const CHANGE_BYTES = RECORD_HEADER_BYTES + 8;

/** Returns the age, a function that sets the time and returns whether a snapshot is due, and the ring. */
function createAge(): [LogAge, (ms: number) => boolean, Ring] {
  const ring = new Ring(createRingMemory(4096));
  ring.compactPercent = 100;
  let nowMs = START_MS;
  const rule = new SnapshotAge(ring, { snapshotAgeS: AGE_MS / 1000 }, { readWallMs: () => nowMs });
  const isDueAt = (ms: number): boolean => {
    nowMs = START_MS + ms;
    return rule.isDue;
  };
  return [new LogAge(rule), isDueAt, ring];
}

Deno.test("mandates and empty records have no age", () => {
  const [age, isDueAt] = createAge();
  age.addBatch(1, 0, 0);
  age.addBatch(2, 3 * RECORD_HEADER_BYTES, 3);
  assert.equal(isDueAt(9 * AGE_MS), false);
});

Deno.test("a replayed change keeps its time until a snapshot covers it", () => {
  const [age, isDueAt] = createAge();
  age.addBatch(5, CHANGE_BYTES, 1, START_MS - AGE_MS);
  age.cover(4);
  assert.equal(isDueAt(0), true);
  age.cover(5);
  assert.equal(isDueAt(9 * AGE_MS), false);
});

Deno.test("a change during a snapshot counts from that snapshot's start", () => {
  const [age, isDueAt] = createAge();
  age.addBatch(5, CHANGE_BYTES, 1);
  assert.equal(isDueAt(AGE_MS + 50), true);
  age.addBatch(7, CHANGE_BYTES, 1);
  age.cover(6, START_MS + AGE_MS);
  assert.deepEqual([isDueAt(2 * AGE_MS - 1), isDueAt(2 * AGE_MS)], [false, true]);
  age.cover(7);
  assert.equal(isDueAt(9 * AGE_MS), false);
});

for (const [covered, dueHours] of [[6, 124], [7, 101]]) {
  Deno.test(`a replica that finds a snapshot at ${covered} keeps only the flushes after it`, () => {
    const [age, isDueAt, ring] = createAge();
    for (const [sequence, hours] of [[5, 0], [7, 100]]) {
      isDueAt(hours * AGE_MS);
      ring.noteFlush();
      age.addBatch(sequence, CHANGE_BYTES, 1);
    }
    age.addBatch(8, CHANGE_BYTES, 1);
    age.cover(covered);
    assert.deepEqual([isDueAt(dueHours * AGE_MS - 1), isDueAt(dueHours * AGE_MS)], [false, true]);
  });
}
