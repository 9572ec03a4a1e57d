// Workloads that need a new server for each run, all with default persistence: the idle server, its
// first requests, and a cache that fills up while snapshots are taken.
import { findRedisBenchmark, runRedisBenchmark } from "../load/redis_benchmark.ts";
import { sendRequests } from "../load/request_loader.ts";
import type { RunningServer, StartOptions } from "../servers/peers.ts";
import { settledCpuUs } from "../servers/process_cpu.ts";
import {
  measured,
  type Sample,
  settledRssBytes,
  type Sizes,
  withServer,
  type WorkloadGroup,
} from "./workload.ts";

type Measure = (server: RunningServer, sizes: Sizes) => Promise<Sample["figures"]>;

/** The first SETs are this fraction of `Sizes.manyKeys`: 20,000 at full size. */
const FIRST_SETS_FRACTION = 1 / 50;
/** An idle server is watched for this multiple of `Sizes.settleMs`, after as long a wait. */
const IDLE_FACTOR = 10;
const FULL_VALUE_BYTES = 4096, FULL_CACHE_BYTES = 2 ** 30;
/** So many keys that nearly every SET adds one. */
const KEY_COUNT = 100_000_000;
const SECONDS_MAX = 600;

function freshServerGroup(
  name: string,
  summary: string,
  options: Partial<StartOptions>,
  measure: Measure,
): WorkloadGroup {
  return {
    name,
    summary,
    run: async (bench) => {
      const start = { workers: 1, fsync: "everysec", ...options } as const;
      for (let run = 1; run <= bench.sizes.runs; run++) {
        for (const peer of bench.peers.filter(({ protocol }) => protocol === "resp")) {
          await withServer(bench, peer, name, start, async (server) => {
            const figures = await measure(server, bench.sizes), driver = "redis-benchmark";
            bench.record({ run, group: name, workload: name, server: peer.name, driver, figures });
          });
        }
      }
    },
  };
}

async function measureSets(
  server: RunningServer,
  { clients }: Sizes,
  operations: number,
  valueBytes: number,
): Promise<Sample["figures"]> {
  const executable = await findRedisBenchmark();
  if (executable === null) throw new Error("redis-benchmark is not installed");
  const spec = { port: server.port, clients, pipeline: 1, keyCount: KEY_COUNT, operations };
  const [result, used] = await measured(
    server,
    () => runRedisBenchmark(executable, { ...spec, command: "set", valueBytes }, SECONDS_MAX),
  );
  return { ...result, cpuUsPerOp: used.cpuUs / operations };
}

const measureIdle: Measure = async (server, { settleMs }) => {
  const idleMs = settleMs * IDLE_FACTOR;
  const emptyRssBytes = await settledRssBytes(server, idleMs);
  const cpuUs = await settledCpuUs(server.pid);
  await new Promise((resolve) => setTimeout(resolve, idleMs));
  const idleCpuPercent = (await settledCpuUs(server.pid) - cpuUs) / (idleMs * 1000) * 100;
  await sendRequests(server.port, 1, () => ["SET", "key", "value"]);
  return {
    emptyRssBytes,
    idleCpuPercent,
    writtenRssBytes: await settledRssBytes(server, settleMs),
  };
};

export const FRESH_SERVER_GROUPS: readonly WorkloadGroup[] = [
  freshServerGroup("idle", "CPU and resident memory of an empty server", {}, measureIdle),
  freshServerGroup(
    "cold",
    "the first 20,000 SETs after a start",
    {},
    (server, sizes) => measureSets(server, sizes, sizes.manyKeys * FIRST_SETS_FRACTION, 64),
  ),
  freshServerGroup(
    "full",
    "a million SETs of 4 KB into a cache of 1 GB, with snapshots or AOF rewrites",
    { maxmemoryBytes: FULL_CACHE_BYTES },
    (server, sizes) => measureSets(server, sizes, sizes.manyKeys, FULL_VALUE_BYTES),
  ),
];
