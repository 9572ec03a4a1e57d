// The cluster state that a node's threads share: the mandate across clock origins, and the group's
// facts.
import assert from "node:assert/strict";
import {
  createClusterMemory,
  hostAndPort,
  SharedClusterState,
} from "../../../src/process/shared_cluster_state.ts";
import { SharedMandate } from "../../../src/process/shared_mandate.ts";

Deno.test("SharedMandate ends no later than the cluster thread's mandate", () => {
  const clusterState = new SharedClusterState(createClusterMemory());
  let nowMs = 1000;
  // The worker's clock is 700 ms ahead.
  const mandate = new SharedMandate(clusterState, () => nowMs + 700);
  clusterState.mandateEndsAtMs = 3000;
  mandate.measure();
  assert.equal(mandate.isHeld, false, "the clocks have not been compared");
  nowMs = 1040;
  clusterState.showClock(nowMs);
  nowMs = 2000;
  mandate.measure();
  assert.equal(mandate.isHeld, true);
  nowMs = 2959;
  assert.equal(mandate.isHeld, true);
  nowMs = 2960;
  assert.equal(mandate.isHeld, false, "what the answer took shortens the mandate");
  // A quicker answer is a better one.
  clusterState.showClock(2960);
  mandate.measure();
  nowMs = 2961;
  clusterState.showClock(nowMs);
  mandate.measure();
  nowMs = 2998;
  assert.equal(mandate.isHeld, true);
  nowMs = 3000;
  assert.equal(mandate.isHeld, false);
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
