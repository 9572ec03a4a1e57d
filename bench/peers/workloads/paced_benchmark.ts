// Runs one command under redis-benchmark for roughly a given time, and measures the server's CPU.
import type { RunningServer } from "../servers/peers.ts";
import { type RedisBenchmarkSpec, runRedisBenchmark } from "../load/redis_benchmark.ts";
import { measured, type Sample } from "./workload.ts";

const OPERATIONS_MAX = 50_000_000;
const SECONDS_SLACK = 60;

export interface Pace {
  /**
   * The request count of the calibration run. redis-benchmark takes a count and not a duration, so
   * the calibration's throughput determines the counts of the timed runs.
   */
  readonly firstOperations: number;
  readonly warmSeconds: number;
  readonly seconds: number;
  /** An unmeasured command that is sent before each run, as often as the measured one. */
  readonly before?: readonly string[];
}

/** Runs a calibration, a warm-up and then the measurement, whose results it returns. */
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
    const all = {
      ...spec,
      port: spec.usesTls === true ? server.tlsPort! : server.port,
      operations,
    };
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
