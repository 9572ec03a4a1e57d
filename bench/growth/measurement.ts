// Measures how the CPU time and the memory of a script grow from one size to ten times that size.
import process from "node:process";
import { expand, type Request } from "./script.ts";
import type { SizedServer } from "./sized_server.ts";

export const FACTOR = 10;
export type Complexity = "1" | "log N" | "N" | "N log N";

/**
 * The factor by which growth may exceed the expected ratio. Cache misses and chunked replies can
 * cost 2.5 times as much per element, whereas the next higher complexity class costs `FACTOR` times
 * as much.
 */
export const TOLERANCE = 3;
const ROUND_MS = 8;
const ROUNDS_MIN = 4;
/**
 * A script that seems to grow too fast gets more rounds, since compilation and GC can only add
 * time.
 */
const ROUNDS_MAX = 12;
/**
 * Short scripts are pipelined up to this length, so that the client's own cost does not hide the
 * scripts' cost.
 */
const PIPELINE_BYTES = 512;
/**
 * Memory use is rounded up to this, because heap statistics and arena pages are too coarse to
 * measure less.
 */
const BYTES_MIN = 262_144;

export interface Cost {
  readonly cpuUs: number;
  readonly bytes: number;
}

export interface Growth {
  readonly small: Cost;
  readonly large: Cost;
  readonly cpuRatio: number;
  readonly memoryRatio: number;
  readonly expectedRatio: number;
  readonly isFlagged: boolean;
}

/**
 * Returns the process's CPU time, because a thread's clock advances in steps of 10 ms. The task
 * turns V8's helper threads off one by one: under `--single-threaded`, `Atomics.waitAsync()` never
 * resolves.
 */
export function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

export function expectedRatio(
  complexity: Complexity,
  size: number,
  factor: number = FACTOR,
): number {
  const log = Math.log(size * factor) / Math.log(size);
  return { "1": 1, "log N": log, "N": factor, "N log N": factor * log }[complexity];
}

/** Compares two costs with the ratios that are expected of CPU time and of memory. */
export function compare(small: Cost, large: Cost, expected: number, memory = expected): Growth {
  const cpuRatio = large.cpuUs / small.cpuUs;
  const memoryRatio = Math.max(large.bytes, BYTES_MIN) / Math.max(small.bytes, BYTES_MIN);
  const isFlagged = cpuRatio > expected * TOLERANCE || memoryRatio > memory * TOLERANCE;
  return { small, large, cpuRatio, memoryRatio, expectedRatio: expected, isFlagged };
}

/** Runs a script repeatedly on both servers in turn. The script must leave their size unchanged. */
export async function measureGrowth(
  servers: readonly [small: SizedServer, large: SizedServer],
  script: string,
  complexity: Complexity,
): Promise<Growth> {
  const expected = expectedRatio(complexity, servers[0].size);
  const requests = servers.map(({ size }) => expand(script, size));
  const rounds: [Cost[], Cost[]] = [[], []];
  for (const server of servers) await server.check(script);
  for (let round = 1;; round++) {
    for (const [i, server] of servers.entries()) {
      rounds[i].push(await measureRound(server, requests[i]));
    }
    const growth = compare(summarize(rounds[0]), summarize(rounds[1]), expected);
    if (round >= (growth.isFlagged ? ROUNDS_MAX : ROUNDS_MIN)) return growth;
  }
}

/** Takes the minimum time, and the median bytes, because a GC during a run hides some bytes. */
function summarize(rounds: readonly Cost[]): Cost {
  const bytes = rounds.map((each) => each.bytes).sort((a, b) => a - b)[rounds.length >> 1];
  return { cpuUs: Math.min(...rounds.map(({ cpuUs }) => cpuUs)), bytes };
}

/** Returns the bytes of heap, array buffers and store, including uncollected garbage. */
export function usedBytes(server: SizedServer): number {
  const { heapUsed, external } = Deno.memoryUsage();
  return heapUsed + external + server.storeBytes;
}

/**
 * Returns the cost of one run of the requests. The byte count is too low if the run allocates more
 * than the young generation holds.
 */
async function measureRound(server: SizedServer, requests: readonly Request[]): Promise<Cost> {
  const [first] = requests, isPipeline = requests.length === 1 && !first.isFromOther;
  const copies = isPipeline ? Math.ceil(PIPELINE_BYTES / first.text.length) : 1;
  const batch = isPipeline ? [{ ...first, text: first.text.repeat(copies) }] : requests;
  collectGarbage("minor");
  const bytesBefore = usedBytes(server);
  let startMs = cpuMs(), runs = 1;
  await server.run(requests);
  let spentMs = cpuMs() - startMs;
  const bytes = Math.max(0, usedBytes(server) - bytesBefore);
  if (spentMs < ROUND_MS) {
    const isSlow = spentMs > 0.5;
    for (startMs = cpuMs(), runs = spentMs = 0; spentMs < ROUND_MS; spentMs = cpuMs() - startMs) {
      await server.run(isSlow ? requests : batch);
      runs += isSlow ? 1 : copies;
    }
  }
  return { cpuUs: spentMs * 1000 / runs, bytes };
}

/** Forces a garbage collection. Does nothing without `--v8-flags=--expose-gc`. */
export function collectGarbage(type: "minor" | "major"): void {
  (globalThis as { gc?: (options: { type: string }) => void }).gc?.({ type });
}
