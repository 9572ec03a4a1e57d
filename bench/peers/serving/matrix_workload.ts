// The time from entity IDs to a float32 matrix in Python, with HMATRIX and with Redis.
import type { WorkloadGroup } from "../workloads/workload.ts";
import { contenders } from "./contenders.ts";
import { runPythonClient } from "./python_client.ts";

export const MATRIX_GROUP: WorkloadGroup = {
  name: "matrix",
  summary:
    "entity IDs to a float32 array in one Python client: HMATRIX, and several ways to read " +
    "Redis with hash-max-listpack-entries 0",
  run: (bench) => {
    const peers = contenders(bench, true)
      .filter(({ name }) => name === "redis-tuned" || name.startsWith("mayfly"));
    return runPythonClient(bench, peers, "matrix", "matrix_reads.py");
  },
};
