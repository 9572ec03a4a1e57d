// The table of workload groups, in the order in which they run.
import { FEAST_GROUP } from "../serving/feast_workload.ts";
import { MATRIX_GROUP } from "../serving/matrix_workload.ts";
import { PARQUET_GROUP } from "../serving/parquet_workload.ts";
import { VERSIONED_GROUP } from "../serving/versioned_workload.ts";
import { TABLE_GROUP } from "../serving/table_workload.ts";
import { SERVING_GROUPS } from "../serving/serving_workloads.ts";
import { COLLECTION_GROUP, COLLECTION_MEMORY_GROUP } from "./collection_workload.ts";
import { CONNECTION_GROUP } from "./connection_workload.ts";
import { DEFAULTS_GROUP } from "./defaults_workload.ts";
import { EXPIRY_GROUP } from "./expiry_workload.ts";
import { FRESH_SERVER_GROUPS } from "./fresh_server_workload.ts";
import { HASH_GROUP } from "./hash_workload.ts";
import { HEADLINE_GROUP, LIFECYCLE_GROUP } from "./headline_workload.ts";
import { INFERENCE_GROUP } from "./inference_workload.ts";
import { LARGE_GROUP } from "./large_workload.ts";
import { LIGHT_GROUP } from "./light_workload.ts";
import { MEMORY_GROUP } from "./memory_workload.ts";
import { MESSAGE_GROUP } from "./message_workload.ts";
import { SCRIPT_GROUP } from "./script_workload.ts";
import { SIZE_GROUP, SIZE_MEMORY_GROUP } from "./size_workload.ts";
import { THROUGHPUT_GROUPS } from "./throughput_workloads.ts";
import { TRACKING_GROUP } from "./tracking_workload.ts";
import type { Sizes, WorkloadGroup } from "./workload.ts";

export const WORKLOAD_GROUPS: readonly WorkloadGroup[] = [
  DEFAULTS_GROUP,
  ...SERVING_GROUPS,
  FEAST_GROUP,
  MATRIX_GROUP,
  TABLE_GROUP,
  PARQUET_GROUP,
  VERSIONED_GROUP,
  HEADLINE_GROUP,
  LIFECYCLE_GROUP,
  ...FRESH_SERVER_GROUPS,
  LIGHT_GROUP,
  ...THROUGHPUT_GROUPS,
  HASH_GROUP,
  MEMORY_GROUP,
  CONNECTION_GROUP,
  LARGE_GROUP,
  EXPIRY_GROUP,
  SIZE_GROUP,
  SIZE_MEMORY_GROUP,
  SCRIPT_GROUP,
  INFERENCE_GROUP,
  MESSAGE_GROUP,
  TRACKING_GROUP,
  COLLECTION_GROUP,
  COLLECTION_MEMORY_GROUP,
];

/** The sizes at which the targets apply. */
export const FULL_SIZES: Sizes = {
  runs: 5,
  warmSeconds: 1.5,
  seconds: 3,
  clients: 50,
  keys: 100_000,
  manyKeys: 1_000_000,
  hashes: 20_000,
  manyHashes: 200_000,
  itemsPerFillMax: Infinity,
  mgetKeys: 100,
  idleConnections: 10_000,
  largeBytes: 64 * 1024 * 1024,
  settleMs: 1000,
};

/** Sizes for a smoke test. */
export const TOY_SIZES: Sizes = {
  runs: 1,
  warmSeconds: 0.1,
  seconds: 0.2,
  clients: 10,
  keys: 1000,
  manyKeys: 5000,
  hashes: 500,
  manyHashes: 2000,
  itemsPerFillMax: 500,
  mgetKeys: 100,
  idleConnections: 100,
  largeBytes: 1024 * 1024,
  settleMs: 50,
};

/** Returns the groups in a comma-separated list, in table order. Throws on an unknown name. */
export function selectGroups(only: string | undefined): readonly WorkloadGroup[] {
  if (only === undefined) return WORKLOAD_GROUPS;
  const names = only.split(",").map((name) => name.trim()).filter((name) => name !== "");
  const known = WORKLOAD_GROUPS.map((group) => group.name);
  const unknown = names.filter((name) => !known.includes(name));
  if (unknown.length > 0 || names.length === 0) {
    throw new Error(`Cannot select workloads: received "${only}", known are ${known.join(", ")}`);
  }
  return WORKLOAD_GROUPS.filter((group) => names.includes(group.name));
}
