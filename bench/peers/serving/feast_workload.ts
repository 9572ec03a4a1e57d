// Reads of features through Feast's Python client, whose own work can hide a server's speed.
import { fileURLToPath } from "node:url";
import { pythonWith } from "../../../tests/support/needs.ts";
import { runChild } from "../servers/children.ts";
import type { Sample, WorkloadGroup } from "../workloads/workload.ts";
import { contenders, withServers } from "./contenders.ts";

const GROUP = "feast";
const SCRIPT = fileURLToPath(new URL("feast_reads.py", import.meta.url));
const SECONDS_MAX = 3600;

export const FEAST_GROUP: WorkloadGroup = {
  name: GROUP,
  summary: "get_online_features() for 100 entities with 50 features, from one Feast client",
  run: async (bench) => {
    const python = pythonWith("feast");
    if (python === null) return bench.say("Feast is left out, because no python3 on PATH has it");
    const { hashes: rows, runs, seconds } = bench.sizes;
    await withServers(bench, contenders(bench, true), GROUP, async (running) => {
      const servers = running.map(({ peer, port, pid }) => ({ name: peer.name, port, pid }));
      const job = JSON.stringify({ servers, rows, runs, seconds, folder: bench.scratchDir });
      try {
        const output = await runChild(python, ["-B", SCRIPT, job], SECONDS_MAX);
        const results: Pick<Sample, "run" | "server" | "figures">[] = JSON.parse(
          output.trimEnd().split("\n").at(-1)!,
        );
        for (const result of results) {
          bench.record({ ...result, group: GROUP, workload: `${GROUP} read`, driver: "feast" });
        }
      } catch (error) {
        bench.fail("all", GROUP, error);
      }
    });
  },
};
