// suite: long
// Two shard groups under hard work, without faults. The nodes assert that no primary blocks on a lock.
import assert from "node:assert/strict";
import { ClusterProcesses, PORTS } from "../../tools/cluster/cluster_processes.ts";
import { runHardWork } from "../chaos/hard_work.ts";
import { needs } from "../support/needs.ts";
import { freePortBase } from "../support/servers/free_port.ts";

Deno.test("hard work causes no failover", needs("nats-server"), async () => {
  const portBase = freePortBase(PORTS);
  const processes = new ClusterProcesses("nats-server", portBase);
  try {
    const options = { portBase, seconds: 15, megabytes: 4, restMs: 4000 };
    const { failovers, failures } = await runHardWork(processes, options);
    assert.deepEqual({ failovers, failures }, { failovers: 0, failures: [] });
  } catch (error) {
    throw new Error(processes.lastWords.join("\n"), { cause: error });
  } finally {
    await processes.stop();
  }
});
