// `deno task bench:writes`: the CPU time per byte of SETs from 16 KB to 1 MB, with persistence on.
//
// Each server runs throughout, and sizes and servers alternate. mayfly first gets an unmeasured
// round, in which V8 compiles its code.
import { Command } from "commander";
import { ROOT } from "../../tools/build/runtime_flags.ts";
import { table } from "../peers/report/report.ts";
import { median } from "../peers/report/statistics.ts";
import { withScratchDir } from "../peers/servers/children.ts";
import { findPeers, type RunningServer } from "../peers/servers/peers.ts";
import { LARGE_WRITES, startOptionsOf, valueBytesOf } from "../peers/workloads/scenarios.ts";
import type { Sizes } from "../peers/workloads/workload.ts";
import { FULL_SIZES, TOY_SIZES } from "../peers/workloads/workloads.ts";
import { isToy } from "../toy_size.ts";
import { measureWrites, type WriteCost } from "./write_cost.ts";

interface Options {
  readonly runs: number;
  readonly peers: string;
  readonly mayflyDir: string[];
}

interface Subject {
  readonly server: RunningServer;
  /** By scenario, and then by round. */
  readonly costs: WriteCost[][];
}

/** The keys hold 32 MiB, so that a disk of 200 MB/s takes about three minutes. */
const SIZES: Sizes = isToy ? TOY_SIZES : { ...FULL_SIZES, largeBytes: 16 * 2 ** 20 };
const HEADER: readonly string[] = [
  "server",
  "KiB",
  "µs per SET",
  "ns per byte",
  "range",
  "V8's threads",
  "ratio to 1 MB",
  "snapshots per run",
];

const options: Options = new Command("bench:writes")
  .description("Measures the CPU time per byte of large SETs. Needs redis-benchmark.")
  .option("--runs <count>", "alternating runs", Number, isToy ? 1 : 3)
  .option("--peers <servers>", "comma-separated servers to compare with", "redis,valkey")
  .option("--mayfly-dir <dirs...>", "the checkouts of mayfly to run", [ROOT])
  .parse(Deno.args, { from: "user" }).opts<Options>();

async function startSubjects(scratchDir: string): Promise<Subject[]> {
  const subjects: Subject[] = [];
  for (const peer of await findPeers(options.mayflyDir, scratchDir)) {
    const isMayfly: boolean = peer.name.startsWith("mayfly");
    if (!isMayfly && !options.peers.split(",").includes(peer.name)) continue;
    console.log(`${peer.name} ${peer.version}`);
    const server: RunningServer = await peer.start(startOptionsOf(LARGE_WRITES[0]));
    for (const scenario of isMayfly ? LARGE_WRITES : []) {
      await measureWrites(scenario, server, SIZES);
    }
    subjects.push({ server, costs: LARGE_WRITES.map(() => []) });
  }
  return subjects;
}

function rowsOf({ server, costs }: Subject): string[][] {
  return LARGE_WRITES.map((scenario, index) => {
    const times: number[] = costs[index].map((cost) => cost.nsPerByte);
    return [
      server.peer.name,
      `${valueBytesOf(scenario) / 1024}`,
      (median(times) * valueBytesOf(scenario) / 1000).toFixed(0),
      median(times).toFixed(2),
      `${Math.min(...times).toFixed(2)} to ${Math.max(...times).toFixed(2)}`,
      median(costs[index].map((cost) => cost.compilerNsPerByte)).toFixed(2),
      median(times.map((time, round) => time / costs.at(-1)![round].nsPerByte)).toFixed(2),
      `${median(costs[index].map((cost) => cost.snapshots))}`,
    ];
  });
}

await withScratchDir(async (scratchDir: string): Promise<void> => {
  const subjects: Subject[] = await startSubjects(scratchDir);
  for (let round: number = 0; round < options.runs; round++) {
    for (const [index, scenario] of LARGE_WRITES.entries()) {
      for (const { server, costs } of subjects) {
        costs[index].push(await measureWrites(scenario, server, SIZES));
      }
    }
  }
  console.log(table(HEADER, subjects.flatMap(rowsOf)));
  for (const { server } of subjects) await server.stop();
});
