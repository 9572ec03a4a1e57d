// The CPU time per byte of one size of SET, including the snapshots or AOF rewrites that it causes.
import { Connection } from "../../src/cli/client/connection.ts";
import { openTcp } from "../../src/cli/client/socket.ts";
import { findRedisBenchmark, runRedisBenchmark } from "../peers/load/redis_benchmark.ts";
import type { RunningServer } from "../peers/servers/peers.ts";
import { compilerCpuUs, processCpuUs } from "../peers/servers/process_cpu.ts";
import { fillFor, keyCountOf, type Scenario, valueBytesOf } from "../peers/workloads/scenarios.ts";
import type { Sizes } from "../peers/workloads/workload.ts";
import { untilCompacted } from "../peers/servers/compaction.ts";

/** Each key is overwritten this often on average, so that a run spans several snapshots. */
const OVERWRITES: number = 20;
const SECONDS_MAX: number = 120;

export interface WriteCost {
  /** Includes all threads and child processes. */
  readonly nsPerByte: number;
  /** The part of `nsPerByte` that V8's background threads took. */
  readonly compilerNsPerByte: number;
  readonly snapshots: number;
}

async function ask({ port }: RunningServer, words: string[]): Promise<string> {
  using connection: Connection = new Connection({
    name: `port ${port}`,
    login: null,
    open: () => openTcp({ hostname: "127.0.0.1", port }),
  });
  await connection.open();
  return `${await connection.ask(words)}`;
}

async function snapshotCount(server: RunningServer): Promise<number> {
  return Number(/aof_rewrites:(\d+)/.exec(await ask(server, ["INFO", "persistence"]))?.[1]);
}

/** Replaces the server's keys with those of the scenario, and measures overwriting them. */
export async function measureWrites(
  scenario: Scenario,
  server: RunningServer,
  sizes: Sizes,
): Promise<WriteCost> {
  const executable: string | null = await findRedisBenchmark();
  if (executable === null) throw new Error("redis-benchmark is not installed");
  await ask(server, ["FLUSHALL", "SYNC"]);
  await fillFor(scenario, server, sizes);
  await untilCompacted(server);
  const keyCount: number = keyCountOf(scenario, sizes);
  const bytes: number = keyCount * OVERWRITES * valueBytesOf(scenario);
  const snapshotsBefore: number = await snapshotCount(server);
  const compilerUsBefore: number = compilerCpuUs(server.pid);
  const cpuUsBefore: number = processCpuUs(server.pid);
  await runRedisBenchmark(executable, {
    port: server.port,
    clients: scenario.clients!,
    pipeline: 1,
    operations: keyCount * OVERWRITES,
    keyCount,
    command: scenario.words,
    lastArgumentBytes: valueBytesOf(scenario),
  }, SECONDS_MAX);
  await untilCompacted(server);
  return {
    nsPerByte: (processCpuUs(server.pid) - cpuUsBefore) * 1000 / bytes,
    compilerNsPerByte: (compilerCpuUs(server.pid) - compilerUsBefore) * 1000 / bytes,
    snapshots: await snapshotCount(server) - snapshotsBefore,
  };
}
