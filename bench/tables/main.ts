// `deno task bench:tables`: what live columns add to a read, reads from a version's file, each node's
// CPU per read in a cluster, and the time of updates. One client on a socket reads random IDs, and the
// servers share its machine.
import { Command } from "commander";
import { describeMachine } from "../peers/report/machine.ts";
import { measureCluster } from "./cluster_reads.ts";
import { measureFileReads } from "./file_reads.ts";
import { measureLiveColumns } from "./live_reads.ts";
import { measureUpdates } from "./updates.ts";

const PARTS = {
  live: measureLiveColumns,
  file: measureFileReads,
  cluster: measureCluster,
  update: measureUpdates,
};
const isToy = Deno.env.get("MAYFLY_BENCH_TOY") !== undefined;
const { rows, reads, only } = new Command("deno task bench:tables")
  .option("--rows <n>", "the table's rows", Number, isToy ? 2000 : 300_000)
  .option("--reads <n>", "the reads of each measurement", Number, isToy ? 20 : 3000)
  .option("--only <part>", Object.keys(PARTS).join(", "))
  .parse(Deno.args, { from: "user" })
  .opts<{ rows: number; reads: number; only?: string }>();

console.log(describeMachine());
for (const [name, measure] of Object.entries(PARTS)) {
  if ((only ?? name) === name) await measure(rows, reads);
}
