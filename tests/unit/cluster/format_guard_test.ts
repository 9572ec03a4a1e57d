// suite: long
// The format level among nodes whose heartbeats or logs come from other releases.
import assert from "node:assert/strict";
import type { Heartbeat } from "../../../src/cluster/replication/membership.ts";
import { LATEST_FORMAT_LEVEL, PREVIOUS_FORMAT_LEVEL } from "../../../src/process/format_levels.ts";
import { LocalCluster, type LocalNode } from "../../support/engine/local_node.ts";
import { until } from "../../support/polling.ts";

const OLD_NODE: Heartbeat = {
  node: "old",
  address: "10.0.0.9:7001",
  ports: {},
  role: "loading",
  formatLevelMax: PREVIOUS_FORMAT_LEVEL - 1,
  last: { sequence: 0, epoch: { number: 0, id: 0n }, number: 0 },
};

async function untilPrimary(node: LocalNode): Promise<LocalNode> {
  await until("the node leads", () => node.isReady && node.node.member.role === "primary");
  return node;
}

/** Makes the node hear a peer that it accepts, but that lacks the latest level. */
function hearOlderPeer({ node }: LocalNode, group: number, more: Partial<Heartbeat> = {}): void {
  // No such peer is accepted while the previous release has the latest level.
  node.format.accepts = (): boolean => true;
  node.onHeartbeat({ ...OLD_NODE, formatLevelMax: LATEST_FORMAT_LEVEL - 1, ...more }, group);
}

Deno.test("a starting node refuses an outdated peer, and neither leads nor serves", async () => {
  await using cluster = new LocalCluster();
  const reasons: string[] = [];
  cluster.onBroken = (why) => void reasons.push(why);
  const refusing = cluster.add(1);
  refusing.node.onHeartbeat({ ...OLD_NODE, condition: "gone" }, 3);
  assert.deepEqual(reasons, []);
  refusing.node.onHeartbeat(OLD_NODE, 3);
  refusing.node.onHeartbeat({ ...OLD_NODE, node: "other" }, 3);
  assert.equal(reasons.length, 1);
  assert.match(reasons[0], /10\.0\.0\.9:7001 runs a release older than .* or stop all nodes/);
  await untilPrimary(cluster.add(2));
  assert.deepEqual([refusing.isReady, refusing.node.member.role], [false, "replica"]);
});

Deno.test("an outdated node that comes later is ignored with one warning", async () => {
  await using cluster = new LocalCluster();
  const { node, logLines, clusterState } = await untilPrimary(cluster.add(1));
  for (const _ of [1, 2]) node.onHeartbeat(OLD_NODE, 3);
  assert.equal(logLines.filter((line) => /^warning: .*older than/.test(line)).length, 1);
  assert.deepEqual(clusterState.facts!.groups.map(({ number }) => number), [1]);
});

Deno.test("a group that takes slots from a lower level stays at a level that it writes", async () => {
  await using cluster = new LocalCluster();
  const [first, second] = await Promise.all([cluster.add(1), cluster.add(2)].map(untilPrimary));
  first.clusterState.formatLevel = PREVIOUS_FORMAT_LEVEL - 1;
  await first.give([[0, 99]], second);
  assert.equal(second.clusterState.formatLevel, PREVIOUS_FORMAT_LEVEL);
});

Deno.test("a group without slots keeps a higher level than its source's", async () => {
  await using cluster = new LocalCluster();
  const [first, second] = await Promise.all([cluster.add(1), cluster.add(2)].map(untilPrimary));
  first.clusterState.formatLevel = PREVIOUS_FORMAT_LEVEL;
  second.clusterState.formatLevel = LATEST_FORMAT_LEVEL;
  await first.give([[0, 99]], second);
  assert.equal(second.clusterState.formatLevel, LATEST_FORMAT_LEVEL);
});

Deno.test("slots go to no group that has a node below their level", async () => {
  await using cluster = new LocalCluster();
  const first = await untilPrimary(cluster.add(1));
  const { node } = first;
  assert.equal(await node.slots.offer([[0, 99]], 2), null);
  hearOlderPeer(first, 2);
  assert.match((await node.slots.offer([[100, 199]], 2))!, /release on 10\.0\.0\.9:7001/);

  // The first offer is already logged, and waits until the older node has left.
  const second = await untilPrimary(cluster.add(2));
  let refusalCount = 0;
  const refusalToSend = node.format.refusalToSend.bind(node.format);
  node.format.refusalToSend = (group: number): string | null => {
    refusalCount++;
    return refusalToSend(group);
  };
  await until("the migration has been tried twice", () => refusalCount >= 2);
  assert.equal(second.node.slots.slotsByGroup.has(2), false);
  hearOlderPeer(first, 2, { condition: "gone" });
  await first.give([[0, 99]], second);
  assert.equal(second.clusterState.formatLevel, LATEST_FORMAT_LEVEL);
});

Deno.test("the level rises only while no node lacks it, and never falls", async () => {
  await using cluster = new LocalCluster();
  const primary = await untilPrimary(cluster.add(1));
  const { node, clusterState } = primary;
  clusterState.formatLevel = LATEST_FORMAT_LEVEL - 1;
  hearOlderPeer(primary, 3);
  assert.match((await node.format.raise(LATEST_FORMAT_LEVEL))!, /release on .*10\.0\.0\.9:/);
  hearOlderPeer(primary, 3, { condition: "gone" });
  assert.equal(await node.format.raise(LATEST_FORMAT_LEVEL), null);
  assert.equal(clusterState.formatLevel, LATEST_FORMAT_LEVEL);
  assert.match((await node.format.raise(LATEST_FORMAT_LEVEL - 1))!, /cannot be lowered/);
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
