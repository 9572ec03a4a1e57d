// `deno task cluster:chaos`: injects faults into a cluster under load, and checks what its clients
// saw. It touches only processes that it has started, on loopback ports.
import { resolve } from "node:path";
import { Command } from "commander";
import { FAULT_KINDS, type FaultKind, MIGRATING_KINDS, targetMsOf } from "./chaos_faults.ts";
import { type Check, runChaos } from "./chaos_run.ts";
import { RECOVERY_MS_MAX, runClients } from "./client_run.ts";
import type { OutcomeCounts } from "./forwarding_clients.ts";
import { runHardWork } from "./hard_work.ts";
import { CLIENT_NAMES } from "./library_clients.ts";
import { meetsTarget, type WriteGap } from "./write_gaps.ts";
import {
  ClusterProcesses,
  findNats,
  HOW_TO_GET_NATS,
} from "../../tools/cluster/cluster_processes.ts";

const EXAMPLES_MAX = 5;
/** The mean pause of each job of --work. Without one, flushes would restart every migration. */
const WORK_REST_MS = 60_000;

interface Options {
  readonly faults?: number;
  readonly only: readonly FaultKind[];
  readonly groups: number;
  readonly nodes: number;
  readonly rest: number;
  readonly checkout?: string;
  readonly upgradeFrom?: string;
  readonly keepLogs?: string;
  readonly work?: number;
  readonly megabytes: number;
  readonly clients?: true;
  readonly python?: string;
  readonly portBase: number;
}

const seconds = (ms: number) => `${(ms / 1000).toFixed(1)} s`;

function describeGap({ ms, electionMs }: WriteGap): string {
  return seconds(ms) + (electionMs > 0 ? ` (NATS's election: ${seconds(electionMs)})` : "");
}

/** Prints the write gaps by kind of fault, and returns whether all meet their target. */
function reportGaps(gapsByKind: ReadonlyMap<string, readonly WriteGap[]>): boolean {
  let isMet = true;
  console.log("\n| fault | median gap | worst gap | worst without elections | above the target |");
  console.log("|---|---|---|---|---|");
  for (const [kind, gaps] of gapsByKind) {
    const sorted = gaps.toSorted((a, b) => a.ms - b.ms);
    const misses = gaps.filter((gap) => !meetsTarget(gap, targetMsOf(kind))).length;
    const cells = [
      kind,
      seconds(sorted[sorted.length >> 1].ms),
      describeGap(sorted.at(-1)!),
      seconds(Math.max(...gaps.map(({ ms, electionMs }) => ms - electionMs))),
      `${misses} of ${gaps.length}`,
    ];
    console.log(`| ${cells.join(" | ")} |`);
    // A node whose clock runs at half speed waits twice as long.
    isMet &&= misses === 0 || kind === "clock";
  }
  return isMet;
}

/** Prints the outcomes of the forwarding clients' commands by kind of step. */
function reportForwarded(countsByKind: ReadonlyMap<string, readonly OutcomeCounts[]>): void {
  const outcomes = ["acknowledged", "refused", "unknown"] as const;
  console.log(`\n| commands of forwarding clients | ${outcomes.join(" | ")} |\n|---|---|---|---|`);
  for (const [kind, steps] of countsByKind) {
    const sums = outcomes.map((outcome) => steps.reduce((sum, step) => sum + step[outcome], 0));
    console.log(`| ${kind} | ${sums.join(" | ")} |`);
  }
}

/** Prints the checks as a table, and returns whether all have passed. */
function reportChecks(checks: readonly Check[], hasWrongClocks: boolean): boolean {
  console.log("\n| check | violations |\n|---|---|");
  const isExcused = ({ trustsClocks }: Check) => trustsClocks === true && hasWrongClocks;
  for (const check of checks) {
    const note = isExcused(check) ? " (allowed with wrong clocks)" : "";
    console.log(`| ${check.name} | ${check.violations.length} of ${check.of}${note} |`);
  }
  for (const { name, violations } of checks) {
    for (const example of violations.slice(0, EXAMPLES_MAX)) console.log(`${name}: ${example}`);
  }
  return checks.every((check) => check.violations.length === 0 || isExcused(check));
}

async function checkData(
  processes: ClusterProcesses,
  options: Options,
  faults: readonly FaultKind[],
): Promise<boolean> {
  const gaps = new Map<string, WriteGap[]>();
  const forwarded = new Map<string, OutcomeCounts[]>();
  let steps = 0;
  const checks = await runChaos(processes, {
    ...options,
    faults,
    restMs: options.rest,
    onStep: (kind, gap, violations, counts) => {
      forwarded.set(kind, [...forwarded.get(kind) ?? [], counts]);
      gaps.set(kind, [...gaps.get(kind) ?? [], gap]);
      const found = violations.length === 0
        ? ""
        : `; ${violations.length} violations so far, such as ${violations.at(-1)}`;
      console.log(`${++steps}: ${kind}, writes paused for ${describeGap(gap)}${found}`);
    },
  });
  const isFast = reportGaps(gaps);
  reportForwarded(forwarded);
  return reportChecks(checks, gaps.has("clock")) && isFast;
}

/** Prints a row for each fault, and returns whether all clients have recovered in time. */
async function checkClients(
  processes: ClusterProcesses,
  options: Options,
  faults: readonly FaultKind[],
): Promise<boolean> {
  let worstMs = 0;
  console.log(`| fault | outage | ${CLIENT_NAMES.join(" | ")} |`);
  console.log(`|${"---|".repeat(CLIENT_NAMES.length + 2)}`);
  await runClients(processes, {
    ...options,
    faults,
    onStep: (kind, outageMs, delaysMs) => {
      worstMs = Math.max(worstMs, ...delaysMs);
      console.log(`| ${kind} | ${[outageMs, ...delaysMs].map(seconds).join(" | ")} |`);
    },
  });
  return worstMs <= RECOVERY_MS_MAX;
}

/** Prints the work done, and returns whether it caused no failover and no failure. */
async function checkWork(processes: ClusterProcesses, options: Options): Promise<boolean> {
  const { rounds, failovers, failures, forwarded, checks } = await runHardWork(processes, {
    ...options,
    seconds: options.work!,
    restMs: WORK_REST_MS,
  });
  const counts = { ...rounds, failovers, failures: failures.length };
  console.log("| | |\n|---|---|");
  for (const [name, count] of Object.entries(counts)) console.log(`| ${name} | ${count} |`);
  for (const failure of failures.slice(0, EXAMPLES_MAX)) console.log(failure);
  reportForwarded(new Map([["work", [forwarded]]]));
  return reportChecks(checks, false) && failovers === 0 && failures.length === 0;
}

async function run(options: Options): Promise<number> {
  const { groups, keepLogs } = options, program = findNats();
  const kinds = options.only.filter((kind) => groups > 1 || !MIGRATING_KINDS.includes(kind));
  if (program === null) throw new Error(HOW_TO_GET_NATS);
  if (options.nodes < 2) throw new Error("--nodes must be at least 2");
  if (kinds.length === 0) throw new Error("these faults need --groups 2 or more");
  const faults = Array.from(
    { length: options.faults ?? kinds.length },
    (_, i) => kinds[i % kinds.length]!,
  );
  const processes = new ClusterProcesses(program, options.portBase);
  const stopped = new Promise<never>((_, reject) => {
    for (const signal of ["SIGINT", "SIGTERM"] as const) {
      Deno.addSignalListener(signal, () => reject(new Error("interrupted")));
    }
  });
  const check = options.work !== undefined ? checkWork : options.clients ? checkClients : checkData;
  try {
    return await Promise.race([stopped, check(processes, options, faults)]) ? 0 : 1;
  } catch (error) {
    for (const line of processes.lastWords) console.error(line);
    throw error;
  } finally {
    if (keepLogs !== undefined) processes.copyLogs(keepLogs);
    await processes.stop();
  }
}

const number = (text: string) => {
  if (!/^\d{1,5}$/.test(text)) throw new Error(`not an integer: ${text}`);
  return Number(text);
};
const directory = (path: string) => `${resolve(path)}/`;
const kinds = (text: string) =>
  text.split(",").map((kind) => {
    if (!(FAULT_KINDS as string[]).includes(kind)) throw new Error(`unknown fault: ${kind}`);
    return kind as FaultKind;
  });
const command = new Command("cluster:chaos")
  .description(
    "Inject faults into a cluster and its NATS servers under load, and check what clients saw",
  )
  .option("--faults <count>", "how many, one after the other (default: one of each kind)", number)
  .option("--only <kinds>", "the kinds of fault, separated by commas", kinds, FAULT_KINDS)
  .option("--groups <count>", "shard groups", number, 2)
  .option("--nodes <count>", "nodes per group, 2 or more", number, 2)
  .option("--rest <ms>", "each client's pause between two commands", number, 10)
  .option("--checkout <checkout>", "run the nodes of that version", directory)
  .option(
    "--upgrade-from <checkout>",
    "start with the previous release, and begin with a rolling upgrade",
    directory,
  )
  .option(
    "--clients",
    "measure how soon client libraries write again, instead of checking the data",
  )
  .option("--work <seconds>", "inject no fault, but give two groups of two nodes hard work", number)
  .option("--megabytes <count>", "the size of the large values of --work", number, 16)
  .option("--python <program>", "the Python whose redis-py --clients uses")
  .option("--keep-logs <directory>", "save the logs of all processes there")
  .option(
    "--port-base <port>",
    "the first node's port; the 222 above it are used too",
    number,
    7301,
  );

try {
  Deno.exit(await run(command.parse(Deno.args, { from: "user" }).opts<Options>()));
} catch (error) {
  console.error((error as Error).message);
  Deno.exit(1);
}
