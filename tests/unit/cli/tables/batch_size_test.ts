// The size of a load's batches.
import assert from "node:assert/strict";
import { BatchSize } from "../../../../src/cli/tables/versions/batch_size.ts";

Deno.test("BatchSize follows the fastest call, within its bounds", () => {
  const size = new BatchSize();
  const kibAfter = (durationMs: number): number => {
    size.noteCall(durationMs);
    return size.bytes / 1024;
  };
  assert.equal(size.bytes / 1024, 512);
  assert.deepEqual([50, 4, 30, 0.2, 30].map(kibAfter), [512, 128, 128, 64, 64]);
});
