// The write sweep as a benchmark: prints each row's costs, and flags CPU time that grows too fast.
// `tests/sim/write_cost_test.ts` asserts the exact costs.
import { isToy } from "../../toy_size.ts";
import { knownBreaches } from "./known_breaches.ts";
import { isTooSlow, SWEEP_FACTOR, type WriteCost } from "./law.ts";
import type { Dataset, Row } from "./rows.ts";
import { type Situation, SweptServer } from "./swept_server.ts";

const KEY_COUNT: number = isToy ? 10 : 200;
const ROUNDS_MIN: number = 2;
/** A row that seems too slow gets more rounds, since compilation and GC can only add time. */
const ROUNDS_MAX: number = 6;

export const SWEEP_HEADER: string =
  "| dataset | command | snapshot | O() | CPU µs, 1× / 100× | longest wait µs | bytes logged | " +
  `extra KiB | |\n${"|---".repeat(9)}|`;

/** Prints the rows of a dataset. Returns how many are too slow without a listed reason. */
export async function timeDataset(dataset: Dataset): Promise<number> {
  await using small: SweptServer = new SweptServer(dataset, KEY_COUNT);
  await using large: SweptServer = new SweptServer(dataset, KEY_COUNT * (isToy ? 1 : SWEEP_FACTOR));
  let flaggedCount: number = 0;
  for (const row of dataset.rows) {
    let isFlagged: boolean = false;
    for (const hasSnapshot of [false, true]) {
      const isKnown: boolean = knownBreaches(dataset, row, hasSnapshot).includes("time");
      const roundsMax: number = isKnown ? ROUNDS_MIN : ROUNDS_MAX;
      const costs: WriteCost[] = await fastestCosts([small, large], row, hasSnapshot, roundsMax);
      if (isToy) continue;
      const isSlow: boolean = isTooSlow(row, KEY_COUNT, costs[0], costs[1]);
      if (isSlow && !isKnown) isFlagged = true;
      printRow(dataset, row, hasSnapshot, costs, !isSlow ? "" : isKnown ? "known" : "FLAGGED");
    }
    if (isFlagged) flaggedCount++;
  }
  return flaggedCount;
}

/** Runs a row on the servers in turn, and returns the fastest run of each. */
async function fastestCosts(
  servers: readonly SweptServer[],
  row: Row,
  hasSnapshot: boolean,
  roundsMax: number,
): Promise<WriteCost[]> {
  const fastest: WriteCost[] = [];
  const run = async (index: number, onPrepared?: () => Promise<void>): Promise<void> => {
    const situation: Situation = { hasSnapshot, isFull: false, onPrepared };
    const cost: WriteCost = await servers[index].measure(row, situation);
    if (cost.cpuUs < (fastest[index]?.cpuUs ?? Infinity)) fastest[index] = cost;
  };
  for (let round: number = 1; round <= roundsMax; round++) {
    // Preparing the large key empties the CPU caches. The small runs load the code again.
    await run(1, async () => {
      await run(0);
      await run(0);
    });
    if (round >= ROUNDS_MIN && !isTooSlow(row, KEY_COUNT, fastest[0], fastest[1])) break;
  }
  return fastest;
}

function printRow(
  dataset: Dataset,
  row: Row,
  hasSnapshot: boolean,
  costs: readonly WriteCost[],
  verdict: string,
): void {
  const both = (measure: keyof WriteCost, unit: number = 1): string =>
    costs.map((cost) => (cost[measure] / unit).toFixed(0)).join(" / ");
  const cells: string[] = [
    dataset.name,
    row.command.replace(/'[^']*'/, "'...'"),
    hasSnapshot ? "yes" : "no",
    row.time,
    both("cpuUs"),
    both("waitUs"),
    both("loggedBytes"),
    both("peakBytes", 1024),
    verdict,
  ];
  console.log(`| ${cells.join(" | ")} |`);
}
