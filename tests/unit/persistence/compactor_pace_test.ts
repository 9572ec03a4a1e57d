// How often the snapshot thread checks the WAL.
import assert from "node:assert/strict";
import {
  CompactorPace,
  POLL_MS,
  POLLS_UNTIL_SLOW,
  SLOW_POLL_MS,
} from "../../../src/persistence/compactor_pace.ts";

Deno.test("CompactorPace slows down for a trickle of writes, unless the disk is short or fails", () => {
  for (
    const change of [
      { bytes: 1e7 },
      { bytesMax: 1e6 },
      { isFailed: true },
      { isSpaceMissing: true },
    ]
  ) {
    const ring = {
      bytes: 0,
      bytesMax: 1e9,
      isFailed: false,
      isSpaceMissing: false,
      number: (name: string): number => name === "bytes" ? ring.bytes : ring.bytesMax,
    };
    const pace = new CompactorPace(ring);
    const afterWrite = () => {
      ring.bytes += 5000;
      return pace.nextDelayMs();
    };
    assert.equal(Array.from({ length: POLLS_UNTIL_SLOW }, afterWrite).at(-1), SLOW_POLL_MS);
    Object.assign(ring, change);
    assert.equal(afterWrite(), POLL_MS, Object.keys(change)[0]);
  }
});
