// Versioned tables against one packed string per row in Redis: loads, reads, memory and refreshes.
import { ROOT } from "../../../tools/build/runtime_flags.ts";
import { serverCommand } from "../../../tools/build/server_command.ts";
import { checkoutEntry } from "../../../tools/build/server_entry.ts";
import { pythonWith } from "../../../tests/support/needs.ts";
import type { WorkloadGroup } from "../workloads/workload.ts";
import { withServers } from "./contenders.ts";
import { runScript } from "./python_client.ts";

const GROUP = "versioned";
const MODULES = ["numpy", "pyarrow", "redis", "hiredis"];
/** Each shape, and by how much its table has fewer rows. */
const SHAPES = { "10": 1, "50": 1, "mixed": 1, "3of200": 10, "vector": 50 };

export const VERSIONED_GROUP: WorkloadGroup = {
  name: GROUP,
  summary: "mayfly table load and TABLE.GET from Python, against MSET and MGET of packed rows in " +
    "Redis. Both are read through redis-py, and through a bare socket",
  run: async (bench) => {
    const python = pythonWith(...MODULES);
    if (python === null) {
      return bench.say(`${GROUP} is left out: no python3 on PATH has ${MODULES.join(", ")}`);
    }
    const mayfly = serverCommand(ROOT + checkoutEntry(ROOT));
    const folder = Deno.makeTempDirSync({ dir: bench.scratchDir });
    const peers = bench.peers.filter(({ name }) => name === "mayfly" || name === "redis");
    for (const [shape, divisor] of Object.entries(SHAPES)) {
      const job = { mayfly, folder, shape, rows: Math.ceil(bench.sizes.manyKeys / divisor) };
      await withServers(bench, peers, GROUP, (servers) => {
        return runScript(bench, servers, GROUP, python, "versioned_client.py", job);
      });
    }
  },
};
