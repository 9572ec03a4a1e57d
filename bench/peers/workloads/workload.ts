// The types and helpers that all workload groups share.
import { machineTicks, processRssBytes, stealPercent } from "../servers/process_cpu.ts";
import type { Peer, RunningServer, StartOptions } from "../servers/peers.ts";
import { compactedCpuUs } from "../servers/compaction.ts";

/** mayfly gets only ports and a directory. Redis and Valkey also get an AOF. */
export const DEFAULT_SETTINGS: StartOptions = { workers: "default", fsync: "everysec" };

/** The metrics that workloads can record. Each name includes its unit. */
export type Metric =
  | "throughputPerS"
  | "latencyUsP50"
  | "latencyUsP99"
  | "latencyUsMax"
  | "idleCpuPercent"
  | "cpuPercent"
  | "wakeUpsPerS"
  | "rssBytes"
  | "writtenRssBytes"
  | "cpuUsPerOp"
  | "missPercent"
  | "errors"
  | "unsentLate"
  | "stealPercent"
  | "emptyRssBytes"
  | "bytesPerKey"
  | "itemsIn256Mib"
  | "itemsIn1Gib"
  | "refillGrowthRatio"
  | "bytesPerConnection"
  | "p99RatioToAlone"
  | "p99UsAboveAlone"
  | "expiredWithinMs"
  | "gigabytesPerS"
  | "restartMs"
  | "keptBytes"
  | "largeRoundTripsPerS";

/** The results of one workload on one server in one run. `run` starts at 1. */
export interface Sample {
  readonly run: number;
  readonly group: string;
  readonly workload: string;
  readonly server: string;
  /** The load source: `redis-benchmark`, `wrk`, `generator` or `python`. */
  readonly driver: string;
  readonly figures: Readonly<Partial<Record<Metric, number>>>;
}

/** The counts and durations of a full or toy run. */
export interface Sizes {
  readonly runs: number;
  readonly warmSeconds: number;
  readonly seconds: number;
  readonly clients: number;
  readonly keys: number;
  readonly manyKeys: number;
  /** The number of hashes for the throughput workloads, and for the memory workload. */
  readonly hashes: number;
  readonly manyHashes: number;
  /** Ends a fill that would otherwise go on until the server has a certain size. */
  readonly itemsPerFillMax: number;
  readonly mgetKeys: number;
  readonly idleConnections: number;
  readonly largeBytes: number;
  /** The pause before resident memory is read, which lets the server finish background work. */
  readonly settleMs: number;
}

export interface Bench {
  readonly sizes: Sizes;
  readonly peers: readonly Peer[];
  /** A folder that is removed when the benchmark ends. */
  readonly scratchDir: string;
  /** The headline scenarios to run. By default, all of them. */
  readonly scenarios?: readonly string[] | undefined;
  record(sample: Sample): void;
  /**
   * Records a server that failed or replied wrongly. The group continues with the other servers.
   */
  fail(server: string, workload: string, error: unknown): void;
  say(text: string): void;
}

export interface WorkloadGroup {
  readonly name: string;
  readonly summary: string;
  run(bench: Bench): Promise<void>;
}

/** The server's CPU time and the machine's steal time during a measurement. */
export interface Usage {
  readonly cpuUs: number;
  readonly stealPercent: number;
}

/** Runs `work`, and returns its result and the resources used, also by the snapshots it causes. */
export async function measured<T>(
  server: RunningServer,
  work: () => Promise<T>,
): Promise<[T, Usage]> {
  const port = server.isPersistent ? server.port : undefined;
  const ticks = machineTicks();
  const cpuUs = await compactedCpuUs(server.pid, port);
  const result = await work();
  const used = {
    cpuUs: await compactedCpuUs(server.pid, port) - cpuUs,
    stealPercent: stealPercent(ticks, machineTicks()),
  };
  return [result, used];
}

/** Returns the server's resident memory in bytes, after a pause of `settleMs`. */
export async function settledRssBytes(server: RunningServer, settleMs: number): Promise<number> {
  await new Promise((resolve) => setTimeout(resolve, settleMs));
  return processRssBytes(server.pid);
}

/** A quiet worker returns its compiler's memory within this multiple of `Sizes.settleMs`. */
const QUIET_FACTOR = 8;

/** Returns the resident memory that remains once the server has become quiet. */
export function quietRssBytes(server: RunningServer, { settleMs }: Sizes): Promise<number> {
  return settledRssBytes(server, settleMs * QUIET_FACTOR);
}

/** Starts a server, runs `work` and always stops the server. Failures are recorded, not thrown. */
export async function withServer(
  bench: Bench,
  peer: Peer,
  workload: string,
  options: StartOptions,
  work: (server: RunningServer) => Promise<void>,
): Promise<void> {
  let server: RunningServer | null = null;
  try {
    server = await peer.start(options);
    await work(server);
  } catch (error) {
    bench.fail(peer.name, workload, error);
  } finally {
    await server?.stop();
  }
}
