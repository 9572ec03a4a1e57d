// One command sent by redis-benchmark for about as long as asked, with what the server used meanwhile; knows no table.
import type { RunningServer } from "../servers/peers.ts";
import { type RedisBenchmarkSpec, runRedisBenchmark } from "../load/redis_benchmark.ts";
import { measured, type Sample } from "./workload.ts";

const OPERATIONS_MAX = 50_000_000;
const SECONDS_SLACK = 60;

export interface Pace {
  /** redis-benchmark counts in requests: this many first, then what its own pace makes of the times wanted. */
  readonly firstOperations: number;
  readonly warmSeconds: number;
  readonly seconds: number;
  /** A command that is sent as often before each run, and not measured. */
  readonly before?: readonly string[];
}

/** The figures of the run that counts, after one that finds the pace and one that warms the server up. */
export async function pacedBenchmark(
  executable: string,
  server: RunningServer,
  spec: Omit<RedisBenchmarkSpec, "port" | "operations">,
  { firstOperations, warmSeconds, seconds, before }: Pace,
): Promise<Sample["figures"]> {
  const operationsMin = spec.clients * spec.pipeline;
  const run = async (wanted: number) => {
    const operations = Math.min(OPERATIONS_MAX, Math.max(operationsMin, Math.round(wanted)));
    const secondsMax = warmSeconds + seconds + SECONDS_SLACK;
    const all = { ...spec, port: server.port, operations };
    if (before !== undefined) {
      await runRedisBenchmark(executable, { ...all, command: before }, secondsMax);
    }
    const [result, used] = await measured(
      server,
      () => runRedisBenchmark(executable, all, secondsMax),
    );
    return { ...result, cpuUsPerOp: used.cpuUs / operations, stealPercent: used.stealPercent };
  };
  const first = await run(firstOperations);
  const warm = await run(first.throughputPerS * warmSeconds);
  return await run(warm.throughputPerS * seconds);
}
