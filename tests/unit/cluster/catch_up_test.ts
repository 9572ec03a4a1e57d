// suite: long
// Nodes that replay the replication log do not accumulate the keys that have expired in it.
import assert from "node:assert/strict";
import { LocalCluster } from "../../support/engine/local_node.ts";
import { until } from "../../support/polling.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

const MAXMEMORY = 2 * 2 ** 20, VALUE = "v".repeat(6000);

Deno.test("a replica and a starting node expire keys without the help of their workers", {
  sanitizeOps: false,
  sanitizeResources: false,
}, async () => {
  await using cluster = new LocalCluster();
  const add = async () => {
    const node = cluster.add(1, ...EVICT_ANY_KEY, "--maxmemory", `${MAXMEMORY}`);
    await until("the node is ready", () => node.isReady);
    return node;
  };
  const primary = await add();
  await until("it is primary", () => primary.node.member.role === "primary");
  const replica = await add();
  primary.run("SET extended v EX 2");
  for (let second = 0; second < 40; second++) {
    primary.run(
      "EXPIRE extended 2",
      ...Array.from({ length: 30 }, (_, i) => `SET ${second}:${i} ${VALUE} EX 1`),
    );
    await primary.committed();
    cluster.clock.advance(1000);
    primary.clusterState.slots.announceClock(0, 1, cluster.clock.nowMs);
    primary.store.compactor.reclaim(cluster.clock.nowMs);
  }
  const { sequence } = primary.node.member.last;
  for (const each of [replica, await add()]) {
    await until("it has caught up", () => each.node.member.last.sequence >= sequence);
    const { usedBytes } = each.store.account;
    assert.ok(usedBytes < 1.25 * MAXMEMORY, `${usedBytes} bytes`);
    assert.match(each.run("READONLY", "GET extended"), /\bv\b/);
  }
});
