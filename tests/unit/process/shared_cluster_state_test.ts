// The cluster state that a node's threads share: the lease across clock origins, and the group's
// facts.
import assert from "node:assert/strict";
import {
  createClusterMemory,
  hostAndPort,
  SharedClusterState,
} from "../../../src/process/shared_cluster_state.ts";
import { SharedLease } from "../../../src/process/shared_lease.ts";

Deno.test("SharedLease ends no later than the cluster thread's lease", () => {
  const clusterState = new SharedClusterState(createClusterMemory());
  let nowMs = 1000;
  // The worker's clock is 700 ms ahead.
  const lease = new SharedLease(clusterState, () => nowMs + 700);
  clusterState.leaseEndsAtMs = 3000;
  lease.measure();
  assert.equal(lease.isHeld, false, "the clocks have not been compared");
  nowMs = 1040;
  clusterState.showClock(nowMs);
  nowMs = 2000;
  lease.measure();
  assert.equal(lease.isHeld, true);
  nowMs = 2959;
  assert.equal(lease.isHeld, true);
  nowMs = 2960;
  assert.equal(lease.isHeld, false, "what the answer took shortens the lease");
  // A quicker answer is a better one.
  clusterState.showClock(2960);
  lease.measure();
  nowMs = 2961;
  clusterState.showClock(nowMs);
  lease.measure();
  nowMs = 2998;
  assert.equal(lease.isHeld, true);
  nowMs = 3000;
  assert.equal(lease.isHeld, false);
});

Deno.test("SharedClusterState returns the published facts, and none before the first", () => {
  const memory = createClusterMemory(), clusterState = new SharedClusterState(memory);
  assert.equal(clusterState.facts, null);
  const own = {
    node: "a",
    inbox: "a",
    address: "[::1]:7001",
    ports: { plain: "[::1]:7001" },
    role: "primary",
    health: "alive",
    sequence: 7,
    epoch: 3,
  } as const;
  const groups = [{ number: 1, slots: [[0, 16_383]], members: [own] }] as const;
  const facts = {
    name: "main",
    groups,
    epoch: 3,
    members: [own],
    skipped: 0,
    loads: 0,
    problem: null,
  };
  clusterState.setFacts(facts);
  assert.deepEqual(new SharedClusterState(memory).facts, facts);
  assert.deepEqual(clusterState.facts, facts);
  clusterState.setFacts({ ...facts, epoch: 4 });
  assert.deepEqual(clusterState.facts, { ...facts, epoch: 4 });
  assert.deepEqual(hostAndPort(own.address), ["::1", "7001"]);
});
