// When a new server starts its snapshot thread.
import assert from "node:assert/strict";
import { COMPACT_BYTES_MIN, SHORT_LOG_BYTES_MIN } from "../../../src/limits.ts";
import { needsCompactor } from "../../../src/persistence/compactor_need.ts";
import { SnapshotAge } from "../../../src/persistence/snapshot_age.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";
import { FSYNC_ALWAYS, FSYNC_INTERVAL } from "../../../src/wal/wal_state.ts";

const CAUSES: Record<
  string,
  (ring: Ring, clock: { steppedBackMs: number; nowMs: number }) => void
> = {
  "the WAL has grown": (ring) => ring.setNumber("bytes", SHORT_LOG_BYTES_MIN),
  "a short WAL is to be compacted": (ring) => ring.compactBytesMin = 1024,
  "the WAL has failed": (ring) => ring.setFailed("I/O error"),
  "segments must be prefilled": (ring) => ring.fsync = FSYNC_ALWAYS,
  "a command waits for disk space": (ring) => ring.reportMissingSpace(1),
  "the clock was set back": (_ring, clock) => clock.steppedBackMs = 5000,
  "the first change is an hour old": (_ring, clock) => clock.nowMs += 3_600_000,
};

for (const [name, cause] of Object.entries(CAUSES)) {
  Deno.test(`needsCompactor() becomes true when ${name}`, () => {
    const ring = new Ring(createRingMemory(4096));
    const clock = { steppedBackMs: 0, nowMs: 1000, readWallMs: () => clock.nowMs };
    const age = new SnapshotAge(ring, { snapshotAgeS: 3600 }, clock);
    ring.compactPercent = 100;
    ring.setNumber("sequence", 1);
    ring.fsync = FSYNC_INTERVAL;
    ring.compactBytesMin = COMPACT_BYTES_MIN;
    ring.setNumber("bytes", 4096);
    ring.setNumber("segmentBytes", 4096);
    assert.equal(needsCompactor(ring, clock, age), false);
    cause(ring, clock);
    assert.equal(needsCompactor(ring, clock, age), true);
  });
}
