// Strings and hash fields of many sizes: server CPU when pipelined, and memory per key.
import { measureMemory } from "./filled_memory.ts";
import type { RunningServer } from "../servers/peers.ts";
import { numberedKey, sendRequests } from "../load/request_loader.ts";
import { type CustomCommand, runCommandWorkload } from "./command_workload.ts";
import type { WorkloadGroup } from "./workload.ts";

/** Sizes on both sides of each threshold at which the storage format changes. */
const SIZES: Readonly<Record<string, number>> = {
  "64 B": 64,
  "1 KB": 1000,
  "4 KB": 4000,
  "15 KB": 15_000,
  "17 KB": 17_000,
  "32 KB": 32_000,
  "65 KB": 65_000,
  "100 KB": 100_000,
  "1 MB": 1_000_000,
};
const MGET_KEYS = 10;
const PIPELINE = 16;
/**
 * The number of clients. It is small, so that 16 requests from each stay far below the servers'
 * buffer limits.
 */
const CLIENTS = 8;
/** The memory test's data size in multiples of `Sizes.largeBytes`, so that toy runs stay small. */
const MEMORY_DATA_FACTOR = 4;
const VALUES_MIN = 64;
const ENTRY_BYTES = 64;
const FIELD = "v";

/** Returns the named sizes of which at least VALUES_MIN values fit in `bytes`. */
function sizesWithin(bytes: number): [string, number][] {
  return Object.entries(SIZES).filter(([, size]) => size * VALUES_MIN <= bytes);
}

/** Returns how many values fit in `bytes`, including per-key overhead. */
function keyCount(size: number, bytes: number): number {
  return Math.floor(bytes / (size + ENTRY_BYTES));
}

async function setAll({ port }: RunningServer, size: number, count: number): Promise<void> {
  const value = "v".repeat(size);
  await sendRequests(port, count, (index) => ["SET", numberedKey(`s${size}`, index), value]);
}

function commandsOf(name: string, size: number, count: number): CustomCommand[] {
  const key = `s${size}:__rand_int__`, hash = `h${size}:__rand_int__`;
  const reads = { keyCount: count, movedBytes: size };
  const writes = { keyCount: count, valueBytes: size };
  const keys = Array.from({ length: MGET_KEYS }, () => key);
  return [
    { name: `set ${name}`, words: ["SET", key], ...writes },
    { name: `get ${name}`, words: ["GET", key], ...reads },
    { name: `mget ${name}`, words: ["MGET", ...keys], ...reads, movedBytes: size * MGET_KEYS },
    { name: `hset ${name}`, words: ["HSET", hash, FIELD], ...writes },
    { name: `hget ${name}`, words: ["HGET", hash, FIELD], ...reads },
  ];
}

export const SIZE_GROUP: WorkloadGroup = {
  name: "sizes",
  summary: "SET, GET, MGET of 10, HSET and HGET with values of 64 bytes to 1 MB, 16 requests per " +
    "batch, 8 clients, one worker",
  run: (bench) => {
    const bytes = bench.sizes.largeBytes, sizes = sizesWithin(bytes);
    return runCommandWorkload(bench, {
      group: "sizes",
      pipeline: PIPELINE,
      clients: CLIENTS,
      commands: sizes.flatMap(([name, size]) => commandsOf(name, size, keyCount(size, bytes))),
      fill: async (server) => {
        for (const [, size] of sizes) {
          const value = "v".repeat(size), count = keyCount(size, bytes);
          await setAll(server, size, count);
          const hset = (index: number) => ["HSET", numberedKey(`h${size}`, index), FIELD, value];
          await sendRequests(server.port, count, hset);
        }
      },
      check: () => Promise.resolve(),
    });
  },
};

export const SIZE_MEMORY_GROUP: WorkloadGroup = {
  name: "sizes_memory",
  summary: "resident memory per string of 64 bytes to 1 MB, key included",
  run: (bench) => {
    const bytes = bench.sizes.largeBytes * MEMORY_DATA_FACTOR;
    return measureMemory(
      bench,
      "sizes_memory",
      sizesWithin(bytes).map(([name, size]) => ({
        name,
        count: keyCount(size, bytes),
        fill: (server) => setAll(server, size, keyCount(size, bytes)),
      })),
    );
  },
};
