// Replication progress, as seen by replies that wait for all replicas.
import assert from "node:assert/strict";
import { ReplicaProgress } from "../../../../src/cluster/replication/replica_progress.ts";

Deno.test("ReplicaProgress returns the cursor that the slowest replica has reached", () => {
  const positions = new ReplicaProgress();
  positions.becomePrimary({ sequence: 10, cursor: 500 });
  assert.equal(positions.appliedByAll([9, 12]), 499, "one has not even what the node began with");
  positions.accept({ sequence: 11, cursor: 510 });
  positions.accept({ sequence: 14, cursor: 530 });
  assert.equal(positions.appliedByAll([11, 20]), 510);
  assert.equal(positions.appliedByAll([13, 14]), 510);
  assert.equal(positions.appliedByAll([14, 14]), 530);
  positions.accept({ sequence: 15, cursor: 531 });
  assert.equal(positions.appliedByAll([]), 531, "without replicas nobody is waited for");
});

Deno.test("ReplicaProgress never overestimates a replica that lags for a long time", () => {
  const positions = new ReplicaProgress(), start = 2 ** 31 - 1000;
  positions.becomePrimary({ sequence: 0, cursor: start });
  for (let i = 1; i <= 5000; i++) positions.accept({ sequence: i, cursor: (start + i) | 0 });
  for (const sequence of [1, 1000, 2000, 4999]) {
    assert.ok(((positions.appliedByAll([sequence]) - start) | 0) <= sequence);
  }
  assert.equal(positions.appliedByAll([5000]), (start + 5000) | 0, "places wrap");
});
