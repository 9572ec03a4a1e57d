// What `mayfly cluster` says while slots move.
import assert from "node:assert/strict";
import { progressText } from "../../../src/cli/cluster/resharding.ts";

Deno.test("progressText() draws a bar, and points to the logs once the migration stalls", () => {
  assert.equal(progressText(100, 5461, 19_000), "[------------------------] 100 of 5461 slots");
  assert.match(
    progressText(2731, 5461, 31_500),
    /^\[#{12}-{12}\] 2731 of 5461 slots, none for 31 s: .* logs$/,
  );
});
