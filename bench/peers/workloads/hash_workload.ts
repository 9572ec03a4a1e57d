// Hash workloads: throughput at 16 requests per batch, and memory per hash.
import { fieldName, type HashShape, loadHashes, requireHashes } from "../load/hash_loader.ts";
import { measureMemory } from "./filled_memory.ts";
import type { WorkloadGroup } from "./workload.ts";
import { runCommandWorkload } from "./command_workload.ts";

const FIELDS = 20;
const FIELDS_WIDE = 50;
const VALUE = "w0000000";
const KEY = "hash:__rand_int__";
/** A field in the middle, so that no server's linear search finds it first. */
const MIDDLE = fieldName(FIELDS >> 1);

/** The commands' arguments for redis-benchmark. */
const COMMANDS: Readonly<Record<string, readonly string[]>> = {
  hset: ["HSET", KEY, MIDDLE, VALUE],
  hget: ["HGET", KEY, MIDDLE],
  hmget: [
    "HMGET",
    "wide:__rand_int__",
    ...Array.from({ length: FIELDS_WIDE }, (_, field) => fieldName(field)),
  ],
  hgetall: ["HGETALL", KEY],
};

export const HASH_GROUP: WorkloadGroup = {
  name: "hashes",
  summary: "HSET, HGET and HGETALL on hashes of 20 fields, HMGET of 50 fields, 16 requests per " +
    "batch, one worker; memory per hash of 20 fields of 8 bytes with values of 8 bytes",
  run: async (bench) => {
    const { hashes, manyHashes } = bench.sizes;
    const shapes: HashShape[] = [
      { name: "hash", count: hashes, fields: FIELDS },
      { name: "wide", count: hashes, fields: FIELDS_WIDE },
    ];
    await runCommandWorkload(bench, {
      group: "hashes",
      pipeline: 16,
      commands: Object.entries(COMMANDS).map(([name, words]) => ({
        name,
        words,
        keyCount: hashes,
      })),
      fill: async ({ port }) => {
        for (const shape of shapes) await loadHashes(port, shape);
      },
      check: async ({ port }) => {
        for (const shape of shapes) await requireHashes(port, shape);
      },
    });
    const many = { name: "hash", count: manyHashes, fields: FIELDS };
    const fill = async ({ port }: { port: number }) => {
      await loadHashes(port, many);
      await requireHashes(port, many);
    };
    await measureMemory(bench, "hashes", [{ name: "memory", count: manyHashes, fill }]);
  },
};
