// Reads of features through Feast's Python client, whose own work can hide a server's speed.
import type { WorkloadGroup } from "../workloads/workload.ts";
import { contenders } from "./contenders.ts";
import { runPythonClient } from "./python_client.ts";

export const FEAST_GROUP: WorkloadGroup = {
  name: "feast",
  summary: "get_online_features() for 100 entities with 50 features, from one Feast client",
  run: (bench) => runPythonClient(bench, contenders(bench, true), "feast", "feast_reads.py"),
};
