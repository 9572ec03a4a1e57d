// `deno task bench:restart`: the CPU time of a restart beyond that of an empty server, and of the
// first fill with large values. The servers take turns, and each run begins with another one.
import { Command, Option } from "commander";
import { integerParser } from "../../src/cli/client/client_options.ts";
import { ROOT } from "../../tools/build/runtime_flags.ts";
import { describeMachine } from "../peers/report/machine.ts";
import { table } from "../peers/report/report.ts";
import { median } from "../peers/report/statistics.ts";
import { withScratchDir } from "../peers/servers/children.ts";
import { findPeers, type Peer } from "../peers/servers/peers.ts";
import { isToy } from "../toy_size.ts";
import { DATA_SETS, type DataSet, EMPTY } from "./data_sets.ts";
import { measureFill } from "./fill_cost.ts";
import { type Cost, isMayfly, measureRestart, prepare } from "./restart_cost.ts";

const FILLS = new Map([["fill-4mb", 4 * 2 ** 20], ["fill-32mb", 32 * 2 ** 20]]);
const NAMES = [...DATA_SETS.map(({ name }) => name), ...FILLS.keys()];

const options = new Command("bench:restart")
  .description("Measures the CPU time of restarts and of the first fill, beside Redis 8 or later.")
  .addOption(
    new Option("--only <rows...>", "the rows to measure").choices(NAMES)
      .default(isToy ? ["hashes", "fill-4mb"] : NAMES),
  )
  .option("--runs <count>", "alternating runs", integerParser(1, 100), isToy ? 1 : 3)
  .option("--mayfly-dir <dirs...>", "the checkouts of mayfly to run, the newest first", [ROOT])
  .option("--data-dir <dir>", "an existing folder that keeps the data sets for later runs")
  .parse(Deno.args, { from: "user" })
  .opts<{ only: string[]; runs: number; mayflyDir: string[]; dataDir?: string }>();

/** Returns the costs by peer, and then by run. */
async function alternate(peers: Peer[], measure: (peer: Peer) => Promise<Cost>): Promise<Cost[][]> {
  const costs: Cost[][] = peers.map(() => []);
  for (let run = 0; run < options.runs; run++) {
    for (let turn = 0; turn < peers.length; turn++) {
      const at = (run + turn) % peers.length;
      costs[at].push(await measure(peers[at]));
    }
  }
  return costs;
}

function rowsOf(name: string, peers: Peer[], costs: Cost[][], emptyMs: number[] = []): string[][] {
  const times = costs.map((runs, at) => runs.map(({ cpuMs }) => cpuMs - (emptyMs[at] ?? 0)));
  const bestMs = Math.min(...times.filter((_, at) => !isMayfly(peers[at])).map(median));
  return peers.map((peer, at) => [
    name,
    peer.name,
    median(times[at]).toFixed(0),
    `${Math.min(...times[at]).toFixed(0)} to ${Math.max(...times[at]).toFixed(0)}`,
    bestMs === Infinity ? "" : (median(times[at]) / bestMs).toFixed(2),
    costs[at][0].recall?.toFixed(3) ?? "",
  ]);
}

async function restartRows(peers: Peer[], sets: DataSet[], dataDir: string): Promise<string[][]> {
  if (sets.length === 0) return [];
  const measure = async (set: DataSet): Promise<Cost[][]> => {
    for (const peer of peers) await prepare(peer, set, dataDir);
    return await alternate(peers, (peer) => measureRestart(peer, set));
  };
  const emptyMs = (await measure(EMPTY)).map((runs) => median(runs.map(({ cpuMs }) => cpuMs)));
  console.log(`an empty start: ${emptyMs.map((ms) => ms.toFixed(0)).join(", ")} ms of CPU`);
  const rows: string[][] = [];
  for (const set of sets) rows.push(...rowsOf(set.name, peers, await measure(set), emptyMs));
  return rows;
}

await withScratchDir(async (scratchDir: string): Promise<void> => {
  const dataDir = Deno.realPathSync(options.dataDir ?? scratchDir);
  const peers = (await findPeers(options.mayflyDir, dataDir))
    .filter(({ protocol }) => protocol === "resp");
  console.log(describeMachine());
  for (const { name, version } of peers) console.log(name, version);
  const sets = DATA_SETS.filter(({ name }) => options.only.includes(name));
  const rows = await restartRows(peers.filter(({ name }) => name !== "valkey"), sets, dataDir);
  for (const [name, bytes] of FILLS) {
    if (!options.only.includes(name)) continue;
    rows.push(...rowsOf(name, peers, await alternate(peers, (peer) => measureFill(peer, bytes))));
  }
  console.log(table(["data", "server", "CPU ms", "range", "ratio to best peer", "recall"], rows));
});
