// suite: long
// What a node answers before it has started, and when it sends the batches that replies wait for.
import assert from "node:assert/strict";
import { SUSPECT_MS } from "../../../src/limits.ts";
import {
  createClusterMemory,
  SharedClusterState,
} from "../../../src/process/shared_cluster_state.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { LocalCluster } from "../../support/engine/local_node.ts";
import { until } from "../../support/polling.ts";

// Waits on shared memory outlive a test.
const OPTIONS = { sanitizeOps: false, sanitizeResources: false };

Deno.test("a node that has not reached NATS yet does not report itself as a standalone primary", () => {
  const path = new EnginePath(null, [], { cluster: new SharedClusterState(createClusterMemory()) });
  assert.match(path.replies("role\r\n"), /^\*5\r\n\$5\r\nslave\r\n/);
  assert.match(path.replies("info replication\r\n"), /role:slave[^]*master_link_status:down/);
  assert.match(path.replies("cluster slots\r\n"), /^-LOADING /);
  assert.match(path.replies("sentinel masters\r\n"), /^-LOADING /);
});

Deno.test("a primary's batches", OPTIONS, async (test) => {
  await using cluster = new LocalCluster();
  const startMs = performance.now(), nodes = [cluster.add(1), cluster.add(1)];
  await until("one is ready", () => nodes.some(({ isReady }) => isReady));
  const waitedMs = performance.now() - startMs;
  assert.ok(waitedMs >= SUSPECT_MS, "an empty node serves before it can hear of others' data");
  const findPrimary = () => nodes.find(({ node }) => node.member.role === "primary");
  await until("one is primary", () => findPrimary() !== undefined);
  const primary = findPrimary()!, { clusterState } = primary;

  await test.step("WAIT polls the replicas without appending a record", async () => {
    for (let i = 0; i < 5; i++) {
      primary.run(`set a ${i}`);
      await primary.committed();
      const { tail } = clusterState.ring!;
      assert.equal(await primary.path.lateReplies("wait 1 10000\r\n"), ":1\r\n");
      assert.equal(clusterState.ring!.tail, tail);
    }
    assert.equal(clusterState.isEverywhereWanted, false);
  });

  await test.step("a reply that waits for several batches ends the delay of each", async () => {
    // Makes the delay endless.
    const awaitWaitingReplies = clusterState.awaitWaitingReplies.bind(clusterState);
    clusterState.awaitWaitingReplies = (count, timeoutMs) =>
      count === 1 && clusterState.waitingReplies === 0
        ? new Promise(() => {})
        : awaitWaitingReplies(count, timeoutMs);
    for (let i = 0; i < 130; i++) primary.run(`set ${i} ${"x".repeat(1000)}`);
    clusterState.noteWaitingReply();
    await primary.committed();
  });
});
