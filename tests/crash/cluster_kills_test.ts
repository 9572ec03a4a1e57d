// suite: long
// Two shard groups on three NATS servers, whose primaries are killed while clients write and slots
// migrate.
import assert from "node:assert/strict";
import { runChaos } from "../chaos/chaos_run.ts";
import { ClusterProcesses, PORTS } from "../../tools/cluster/cluster_processes.ts";
import { freePortBase } from "../support/servers/free_port.ts";
import { needs } from "../support/needs.ts";

Deno.test("no acknowledged write is lost when primaries are killed, also during migrations", {
  ...needs("nats-server"),
}, async () => {
  const portBase = freePortBase(PORTS), processes = new ClusterProcesses("nats-server", portBase);
  try {
    const checks = await runChaos(processes, {
      portBase,
      groups: 2,
      nodes: 2,
      faults: ["kill", "reshard", "kill", "cancel", "reshard", "kill"],
      // Other tests run at the same time.
      restMs: 25,
      onStep: () => {},
    });
    for (const { name, violations, of } of checks) {
      assert.deepEqual(violations, [], name);
      assert.ok(parseInt(of) > 0, `nothing was checked: ${name}`);
    }
  } catch (error) {
    throw new Error(processes.lastWords.join("\n"), { cause: error });
  } finally {
    await processes.stop();
  }
});
