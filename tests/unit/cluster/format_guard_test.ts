// suite: long
// The format level among nodes whose heartbeats or logs come from other releases.
import assert from "node:assert/strict";
import type { Heartbeat } from "../../../src/cluster/replication/membership.ts";
import { LATEST_FORMAT_LEVEL } from "../../../src/process/format_levels.ts";
import { LocalCluster, type LocalNode } from "../../support/engine/local_node.ts";
import { until } from "../../support/polling.ts";

const OLD_NODE: Heartbeat = {
  node: "old",
  address: "10.0.0.9:7001",
  role: "loading",
  last: { sequence: 0, epoch: { number: 0, id: 0n }, number: 0 },
};

async function untilPrimary(node: LocalNode): Promise<LocalNode> {
  await until("the node leads", () => node.isReady && node.node.member.role === "primary");
  return node;
}

/** Starts a cluster while an older node of another group is known. */
function startMixed(cluster: LocalCluster): Promise<LocalNode> {
  const first = cluster.add(1);
  first.node.onHeartbeat(OLD_NODE, 3);
  return untilPrimary(first);
}

Deno.test("an older node holds the level down, also in a new cluster, until it has left", async () => {
  await using cluster = new LocalCluster();
  const { node, clusterState } = await startMixed(cluster);
  assert.match((await node.format.raise(2))!, /needs a newer release on 10\.0\.0\.9:7001:/);
  assert.equal(clusterState.formatLevel, 1);
  node.onHeartbeat({ ...OLD_NODE, condition: "gone" }, 3);
  assert.equal(await node.format.raise(2), null);
  assert.equal(clusterState.formatLevel, 2);
});

Deno.test("a group without slots takes the level of its first slots, even a lower one", async () => {
  await using cluster = new LocalCluster();
  const [first, second] = await Promise.all([startMixed(cluster), untilPrimary(cluster.add(2))]);
  assert.equal(await second.node.format.raise(2), null);
  assert.equal(await first.node.slots.offer([[0, 99]], 2), null);
  await until("the level has followed the slots", () => second.clusterState.formatLevel === 1);
});

Deno.test("a node stops when its log has the level of a later release", async () => {
  await using cluster = new LocalCluster();
  const { promise, resolve } = Promise.withResolvers<string>();
  cluster.onBroken = resolve;
  const { clusterState } = await untilPrimary(cluster.add(1));
  const later = LATEST_FORMAT_LEVEL + 1;
  clusterState.formatLevel = later;
  clusterState.noteCatalogChange();
  cluster.add(1);
  assert.equal(await promise, `the cluster has format level ${later}, which needs a newer release`);
});
