// suite: long
// Pipelined writes while a cluster node's replication log is nearly full.
import assert from "node:assert/strict";
import { LOG_NEARLY_FULL } from "../../../src/process/shared_cluster_state.ts";
import { LocalCluster } from "../../support/engine/local_node.ts";
import { until } from "../../support/polling.ts";

Deno.test({
  name: "a write that adds data cannot join the group of a DEL while the log is nearly full",
  sanitizeOps: false,
  sanitizeResources: false,
  async fn() {
    await using cluster = new LocalCluster();
    const primary = cluster.add(1);
    await until(
      "the node takes writes",
      () => primary.isReady && primary.run("SET a 1") === "+OK\r\n",
    );
    primary.clusterState.logState = LOG_NEARLY_FULL;
    // Repeated, because the commands after a slow batch are not grouped.
    for (let round = 0; round < 10; round++) {
      const replies = primary.run("DEL a", "SET a 2", "UNLINK a", "INCR a", "EXISTS a");
      assert.match(replies, /^:[01]\r\n-MISCONF .*\r\n:0\r\n-MISCONF .*\r\n:0\r\n$/);
    }
  },
});
