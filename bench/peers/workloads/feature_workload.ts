// Rows of a feature store, as Feast writes them: one hash with a TTL per entity.
import { numberedKey, sendRequests } from "../load/request_loader.ts";
import { type CustomCommand, runCommandWorkload } from "./command_workload.ts";
import { measureMemory } from "./filled_memory.ts";
import type { WorkloadGroup } from "./workload.ts";

const WIDTHS = [10, 50, 200];

/** Returns the start of a 44-byte key. */
function prefixOf(features: number): string {
  return `driver_id:${features}`.padEnd(31, "_");
}

/** Returns names of 4 bytes with floats (5 bytes) or doubles (9), and the row's timestamp. */
function fieldsOf(features: number): string[][] {
  const fields = Array.from({ length: features }, (_, i) => [
    `f${String(i).padStart(3, "0")}`,
    "v".repeat(i % 5 < 3 ? 5 : 9),
  ]);
  return [...fields, ["_ts:driver_stats", "abcdef"]];
}

function loadRows(port: number, features: number, count: number): Promise<void> {
  const words = fieldsOf(features).flat();
  return sendRequests(port, count * 2, (request) => {
    const key = numberedKey(prefixOf(features), request >> 1);
    return request % 2 === 0 ? ["HSET", key, ...words] : ["EXPIRE", key, "86400"];
  });
}

function commandsOf(features: number, keyCount: number): CustomCommand[] {
  const key = `${prefixOf(features)}:__rand_int__`, fields = fieldsOf(features);
  const names = fields.map(([name]) => name);
  return Object.entries({
    hset: ["HSET", key, ...fields.flat()],
    hmget: ["HMGET", key, ...names],
    "hmget reversed": ["HMGET", key, ...names.toReversed()],
  }).map(([name, words]) => ({ name: `${name} ${features}`, words, keyCount }));
}

export const FEATURE_GROUP: WorkloadGroup = {
  name: "features",
  summary: "HSET and HMGET of whole rows of 10, 50 and 200 features, 16 requests per batch, one " +
    "worker; memory per row",
  run: async (bench) => {
    const { hashes, manyHashes } = bench.sizes;
    await runCommandWorkload(bench, {
      group: "features",
      pipeline: 16,
      commands: WIDTHS.flatMap((features) => commandsOf(features, hashes)),
      fill: async ({ port }) => {
        for (const features of WIDTHS) await loadRows(port, features, hashes);
      },
      check: () => Promise.resolve(),
    });
    await measureMemory(
      bench,
      "features",
      WIDTHS.map((features) => ({
        name: `memory ${features}`,
        count: manyHashes,
        fill: ({ port }) => loadRows(port, features, manyHashes),
      })),
    );
  },
};
