// Measures throughput, latency and CPU time of a shard group at each consistency level, of a
// standalone server, and of a Redis Cluster with a replica.
import { generateLoad, LOAD_DEFAULTS, type LoadSpec } from "../peers/load/load_generator.ts";
import { processCpuUs } from "../peers/servers/process_cpu.ts";
import { request } from "../peers/load/request_loader.ts";

export const KEYS = 10_000;
const PIPELINES = [1, 16];
export const WARM_SECONDS = 0.2;

/** A server under test. */
export interface Measured {
  readonly port: number;
  /** The process that serves the clients. */
  readonly pid: number;
  /** Its replicas and NATS servers. */
  readonly helperPids: readonly number[];
}

export interface Plan {
  readonly seconds: number;
  readonly runs: number;
  /** Each write run is paired with one on this server, because the machine's speed drifts. */
  readonly standalone: Measured;
}

/** A configuration to measure: the commands that clients send in addition to the workload. */
export interface Variant {
  readonly name: string;
  readonly opening?: string;
  readonly closing?: string;
  /** Reads are not measured, because this setting does not affect them. */
  readonly isWriteOnly?: boolean;
}

const WITH_WAIT = { closing: request(["WAIT", "1", "0"]), isWriteOnly: true };
export const atLevel = (level: string): Variant => ({
  name: `group, ${level}`,
  opening: request(["CLIENT", "CONSISTENCY", level]),
});

export const STANDALONE: Variant = { name: "standalone, no persistence" };

export const GROUP_VARIANTS: readonly Variant[] = [
  ...["ONE", "QUORUM", "ALL", "STRONG"].map(atLevel),
  { ...atLevel("ONE"), ...WITH_WAIT, name: "group, ONE, WAIT 1" },
];

export const REDIS_VARIANTS: readonly Variant[] = [
  { name: "Redis Cluster" },
  { name: "Redis Cluster, WAIT 1", ...WITH_WAIT },
];

export function printHeader(): void {
  console.log(
    "| | command | pipeline | per second | share of standalone | p50, ms | p99, ms | server's CPU, µs | others' CPU, µs |",
  );
  console.log("|---|---|---|---|---|---|---|---|---|");
}

/**
 * Warms up the server and the load generator, which use several times the CPU until their code is
 * optimized.
 */
export async function warmUp(
  { port }: Measured,
  seconds: number,
  variant?: Variant,
): Promise<void> {
  for (const pipeline of PIPELINES) {
    await generateLoad({
      ...LOAD_DEFAULTS,
      mode: "closed",
      protocol: "resp",
      port,
      keyCount: KEYS,
      setPercent: 50,
      pipeline,
      seconds,
      ...variant?.opening === undefined ? {} : { opening: variant.opening },
    });
  }
}

/**
 * Prints a row per command and pipeline depth: the run with the median throughput, and the median
 * ratio to the standalone server.
 */
export async function measure(server: Measured, variant: Variant, plan: Plan): Promise<void> {
  const { seconds, standalone } = plan;
  for (const setPercent of variant.isWriteOnly ? [100] : [100, 0]) {
    for (const pipeline of PIPELINES) {
      const load = { setPercent, pipeline, seconds }, runs: Run[] = [], shares: number[] = [];
      const isCompared = setPercent === 100 && server !== standalone;
      for (let i = 0; i < plan.runs; i++) {
        const alone = isCompared ? await run(standalone, STANDALONE, load) : null;
        runs.push(await run(server, variant, load));
        if (alone !== null) shares.push(runs[i]!.perSecond / alone.perSecond);
      }
      const { perSecond, figures } = runs.sort((a, b) =>
        a.perSecond - b.perSecond
      )[plan.runs >> 1]!;
      const cells = [
        variant.name,
        setPercent === 100 ? "SET" : "GET",
        pipeline,
        Math.round(perSecond).toLocaleString("en"),
        shares.sort((a, b) => a - b)[plan.runs >> 1]?.toFixed(2) ?? "",
        ...figures.map((figure) => figure.toFixed(2)),
      ];
      console.log(`| ${cells.join(" | ")} |`);
    }
  }
}

interface Run {
  readonly perSecond: number;
  /** The table's last four columns. */
  readonly figures: readonly number[];
}

async function run(
  server: Measured,
  { name, opening, closing }: Variant,
  load: Pick<LoadSpec, "setPercent" | "pipeline" | "seconds">,
): Promise<Run> {
  const cpuUs = () => [
    processCpuUs(server.pid),
    server.helperPids.reduce((sum, pid) => sum + processCpuUs(pid), 0),
  ];
  const before = cpuUs();
  const result = await generateLoad({
    ...LOAD_DEFAULTS,
    mode: "closed",
    protocol: "resp",
    port: server.port,
    keyCount: KEYS,
    warmSeconds: WARM_SECONDS,
    ...load,
    ...opening === undefined ? {} : { opening },
    ...closing === undefined ? {} : { closing },
  });
  if (result.errors > 0) throw new Error(`${name}: ${result.firstError}`);
  return {
    perSecond: result.operations / result.seconds,
    figures: [
      result.latencyUsP50 / 1000,
      result.latencyUsP99 / 1000,
      ...cpuUs().map((us, i) => (us - before[i]!) / result.operationsTotal),
    ],
  };
}
