// Runs each command family at 1× and 10× of each dimension, and flags what grows faster than its
// documented complexity. The dimensions "writes: ..." are the sweep of every write command, at 1×
// and 100×.
//
// deno task bench:growth [DIMENSION...]. Exits with 1 if a row is flagged. With MAYFLY_BENCH_TOY=1
// each script only runs once, at a small size, and an error reply fails the run.
import {
  collectGarbage,
  compare,
  type Complexity,
  type Cost,
  cpuMs,
  expectedRatio,
  FACTOR,
  type Growth,
  measureGrowth,
  usedBytes,
} from "./measurement.ts";
import { type Scenario, SCENARIOS } from "./scenarios.ts";
import { SizedServer } from "./sized_server.ts";
import { DATASETS } from "./writes/rows.ts";
import { SWEEP_HEADER, timeDataset } from "./writes/timed_sweep.ts";

const IS_TOY = Deno.env.get("MAYFLY_BENCH_TOY") === "1";
const TOY_SIZE = 10;
/** The least time reported for a setup. It runs only once, so shorter times are mostly noise. */
const SETUP_MS_MIN = 20;

const NAMES: readonly string[] = [
  ...SCENARIOS.map(({ name }) => name),
  ...DATASETS.map(({ name }) => `writes: ${name}`),
];

const unknown = Deno.args.find((part) => !NAMES.some((name) => name.includes(part)));
if (unknown !== undefined) {
  console.error(`No dimension matches "${unknown}". The dimensions are: ${NAMES.join(", ")}`);
  Deno.exit(2);
}

let rowCount = 0, flaggedCount = 0;
for (const [i, scenario] of SCENARIOS.filter(({ name }) => isSelected(name)).entries()) {
  if (i === 0) {
    console.log("| dimension | commands | µs at 1× | µs at 10× | CPU | memory | expected | |");
    console.log("|---|---|---|---|---|---|---|---|");
  }
  await (IS_TOY ? checkScenario : runScenario)(scenario);
}
for (const [i, dataset] of DATASETS.filter(({ name }) => isSelected(`writes: ${name}`)).entries()) {
  if (i === 0) console.log(`\n${SWEEP_HEADER}`);
  flaggedCount += await timeDataset(dataset);
  rowCount += dataset.rows.length;
}
console.log(
  `\n${flaggedCount} of ${rowCount} rows flagged, ${(cpuMs() / 1000).toFixed(0)} s of CPU`,
);
Deno.exit(flaggedCount > 0 ? 1 : 0);

function isSelected(name: string): boolean {
  return Deno.args.length === 0 || Deno.args.some((part) => name.includes(part));
}

async function checkScenario({ setup, scripts }: Scenario): Promise<void> {
  const server = new SizedServer(TOY_SIZE);
  for (const script of [setup, ...Object.values(scripts).flat()]) {
    await server.check(script);
    rowCount++;
  }
  server.close();
}

async function runScenario({ name, size, setup, retains = "N", scripts }: Scenario): Promise<void> {
  const servers = [new SizedServer(size), new SizedServer(size * FACTOR)] as const;
  const small = await fill(servers[0], setup), large = await fill(servers[1], setup);
  const expected = expectedRatio("N log N", size);
  report(name, "(setup)", compare(small, large, expected, expectedRatio(retains, size)));
  for (const [complexity, list] of Object.entries(scripts)) {
    for (const script of list) {
      report(name, script, await measureGrowth(servers, script, complexity as Complexity));
    }
  }
  for (const server of servers) server.close();
}

/** Runs a setup, and returns its CPU time and the memory that it retains. */
async function fill(server: SizedServer, setup: string): Promise<Cost> {
  const retainedBytes = () => {
    // The second collection accounts for the array buffers that the first one freed.
    collectGarbage("major");
    collectGarbage("major");
    return usedBytes(server);
  };
  const bytesBefore = retainedBytes(), startMs = cpuMs();
  await server.check(setup);
  const cpuUs = Math.max(SETUP_MS_MIN, cpuMs() - startMs) * 1000;
  // The client keeps its last request in memory, so replace that request with a short one.
  await server.check("PING");
  return { cpuUs, bytes: retainedBytes() - bytesBefore };
}

function report(dimension: string, script: string, growth: Growth): void {
  const { small, large, cpuRatio, memoryRatio, isFlagged } = growth;
  const numbers = [small.cpuUs, large.cpuUs, cpuRatio, memoryRatio, growth.expectedRatio];
  const title = script.replace(/'[^']{20,}'/g, "'...'");
  const cells = [dimension, title, ...numbers.map((each) => each.toFixed(1))];
  console.log(`| ${cells.join(" | ")} | ${isFlagged ? "FLAGGED " : ""}|`);
  rowCount++;
  if (isFlagged) flaggedCount++;
}
