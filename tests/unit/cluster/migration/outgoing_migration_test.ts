// The size of a migration's steps.
import assert from "node:assert/strict";
import { stepSlots } from "../../../../src/cluster/migration/outgoing_migration.ts";

Deno.test("small slots move in few equal steps, and large ones about 1,024 at a time", () => {
  assert.equal(stepSlots(8400, 1000), 4200);
  assert.equal(stepSlots(8400, 0), 4200);
  assert.equal(stepSlots(8192, 16_384), 2048);
  assert.equal(stepSlots(8192, 1e6), 1024);
  assert.equal(stepSlots(1, 1e9), 1);
});
