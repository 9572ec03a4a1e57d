// `deno task bench:commands [NAME...]`: the server's CPU time for every command, pipelined, with
// small and with large data, beside Redis and Valkey. Exits with 1 if a reply was an error.
import { Command } from "commander";
import { ROOT } from "../../tools/build/runtime_flags.ts";
import { withScratchDir } from "../peers/servers/children.ts";
import { findPeers, type RunningServer } from "../peers/servers/peers.ts";
import { isToy } from "../toy_size.ts";
import { type Case, CASES, UNMEASURED } from "./cases.ts";
import { compare } from "./comparison.ts";
import type { Dataset } from "./datasets.ts";

const RATIO_MAX = 1.5, TITLE_CHARACTERS_MAX = 72;

interface Row {
  readonly title: string;
  readonly ratio: number;
}

const program = new Command("bench:commands")
  .argument("[names...]", "only these commands, such as zadd or xinfo|stream, or these datasets")
  .option("--time-scale <factor>", "multiplies warm-up and measurement", Number, isToy ? 0 : 1)
  .option("--beside <dir>", "also run the mayfly of another checkout")
  .parse(Deno.args, { from: "user" });
const { timeScale, beside } = program.opts<{ timeScale: number; beside?: string }>();
const names = program.args.map((name) => name.toLowerCase());

function isNamed({ dataset, commands }: Case, name: string): boolean {
  return dataset.name.toLowerCase() === name ||
    commands.some((command) => command === name || command.startsWith(`${name}|`));
}

async function runDataset(
  servers: RunningServer[],
  dataset: Dataset,
  cases: Case[],
): Promise<Row[]> {
  const rows: Row[] = [];
  for (const size of dataset.sizes.slice(0, isToy ? 1 : undefined)) {
    for (const each of cases) {
      const script = each.script.replace(/\n.*/s, "").slice(0, TITLE_CHARACTERS_MAX);
      const title = `${script} | ${dataset.name}, ${size} ${dataset.unit}`;
      try {
        const { cpuUs, ratio } = await compare(servers, each, size, timeScale);
        const times = servers.map(({ peer }) => cpuUs.get(peer.name)?.toFixed(2) ?? "");
        console.log(`| ${title} | ${times.join(" | ")} | ${ratio ? ratio.toFixed(2) : ""} |`);
        if (ratio > 0) rows.push({ title, ratio });
      } catch (error) {
        console.error(`FAILED ${title}: ${(error as Error).message}`);
        Deno.exitCode = 1;
      }
    }
  }
  return rows;
}

function summarize(rows: Row[]): void {
  if (rows.length === 0) return console.log("\nNothing was compared with a peer.");
  const mean = Math.exp(rows.reduce((sum, { ratio }) => sum + Math.log(ratio), 0) / rows.length);
  const slow = rows.filter(({ ratio }) => ratio > RATIO_MAX).sort((a, b) => b.ratio - a.ratio);
  console.log(`\nGeometric mean of ${rows.length} ratios: ${mean.toFixed(2)}`);
  console.log(`Above ${RATIO_MAX}: ${slow.length}`);
  for (const { title, ratio } of slow) console.log(`${ratio.toFixed(2).padStart(8)}  ${title}`);
}

for (const name of names) {
  if (CASES.some((each) => isNamed(each, name))) continue;
  const reason = UNMEASURED.find(([pattern]) => pattern.test(name))?.[1];
  program.error(`Cannot measure ${name}: it ${reason ?? "is neither a command nor a dataset"}`);
}
const selected = CASES.filter((each) => names.length === 0 || names.some((n) => isNamed(each, n)));

await withScratchDir(async (scratchDir) => {
  const peers = (await findPeers(beside === undefined ? [ROOT] : [ROOT, beside], scratchDir))
    .filter(({ protocol }) => protocol === "resp");
  console.log(
    `CPU time in µs: ${peers.map((peer) => `${peer.name} ${peer.version}`).join(", ")}\n`,
  );
  console.log(`| script | data | ${peers.map(({ name }) => name).join(" | ")} | ratio |`);
  console.log(`|${"---|".repeat(peers.length + 3)}`);
  const rows: Row[] = [];
  // One process runs all cases, so its code is compiled for a mix of commands, as in production.
  const servers = await Promise.all(peers.map((peer) => peer.start({ workers: 1 })));
  for (const [dataset, cases] of Map.groupBy(selected, ({ dataset }) => dataset)) {
    rows.push(...await runDataset(servers, dataset, cases));
  }
  summarize(rows);
});
