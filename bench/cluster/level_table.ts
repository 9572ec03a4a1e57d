// Measures throughput, latency and CPU time of a shard group at each consistency level, of a standalone server, and of a
// Redis Cluster with a replica.
import { generateLoad, LOAD_DEFAULTS, type LoadSpec } from "../peers/load_generator.ts";
import { processCpuUs } from "../peers/process_cpu.ts";
import { request } from "../peers/request_loader.ts";

const KEYS = 10_000;
const PIPELINES = [1, 16];
const WARM_SECONDS = 0.2;
const RUNS = 3;

/** A server under test. */
export interface Measured {
  readonly port: number;
  /** The process that serves the clients. */
  readonly pid: number;
  /** Its replicas and NATS servers. */
  readonly helperPids: readonly number[];
}

/** What clients send besides the measured commands. */
export interface Way {
  readonly name: string;
  readonly opening?: string;
  readonly closing?: string;
  /** Reads are not measured, because this setting does not affect them. */
  readonly isOfWritesOnly?: boolean;
}

const WITH_WAIT = { closing: request(["WAIT", "1", "0"]), isOfWritesOnly: true };
const atLevel = (level: string): Way => ({
  name: `group, ${level}`,
  opening: request(["CLIENT", "CONSISTENCY", level]),
});

export const GROUP_WAYS: readonly Way[] = [
  ...["ONE", "QUORUM", "ALL", "STRONG"].map(atLevel),
  { ...atLevel("ONE"), ...WITH_WAIT, name: "group, ONE, WAIT 1" },
];

export const REDIS_WAYS: readonly Way[] = [
  { name: "Redis Cluster" },
  { name: "Redis Cluster, WAIT 1", ...WITH_WAIT },
];

export function printHead(): void {
  console.log(
    "| | command | pipeline | per second | p50, ms | p99, ms | server's CPU, µs | others' CPU, µs |",
  );
  console.log("|---|---|---|---|---|---|---|---|");
}

/** The server and the load generator use several times the CPU until their code is optimized. */
export async function warmUp({ port }: Measured, seconds: number, way?: Way): Promise<void> {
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
      ...way?.opening === undefined ? {} : { opening: way.opening },
    });
  }
}

/** Prints a line for each command and pipeline: the run with the median throughput. */
export async function measure(server: Measured, way: Way, seconds: number): Promise<void> {
  for (const setPercent of way.isOfWritesOnly ? [100] : [100, 0]) {
    for (const pipeline of PIPELINES) {
      const spec: LoadSpec = {
        ...LOAD_DEFAULTS,
        mode: "closed",
        protocol: "resp",
        port: server.port,
        keyCount: KEYS,
        setPercent,
        pipeline,
        warmSeconds: WARM_SECONDS,
        seconds,
        ...way.opening === undefined ? {} : { opening: way.opening },
        ...way.closing === undefined ? {} : { closing: way.closing },
      };
      const cpuUs = () => [
        processCpuUs(server.pid),
        server.helperPids.reduce((sum, pid) => sum + processCpuUs(pid), 0),
      ];
      const runs = [];
      for (let run = 0; run < RUNS; run++) {
        const before = cpuUs(), result = await generateLoad(spec), after = cpuUs();
        if (result.errors > 0) throw new Error(`${way.name}: ${result.firstError}`);
        runs.push({ before, result, after });
      }
      runs.sort((a, b) => a.result.operations - b.result.operations);
      const { before, result, after } = runs[RUNS >> 1]!;
      const [own, others] = after.map((us, i) =>
        ((us - before[i]!) / result.operationsTotal).toFixed(2)
      );
      const perSecond = Math.round(result.operations / result.seconds).toLocaleString("en");
      const [p50, p99] = [result.latencyUsP50, result.latencyUsP99].map((us) =>
        (us / 1000).toFixed(2)
      );
      const command = setPercent === 100 ? "SET" : "GET";
      console.log(
        `| ${way.name} | ${command} | ${pipeline} | ${perSecond} | ${p50} | ${p99} | ${own} | ${others} |`,
      );
    }
  }
}
