// A long run of the command fuzzer: `deno task fuzz [--commands N] [--seed N]`. Each round uses the
// next seed. Rounds with odd seeds run under cache rules.
import { parseArgs } from "node:util";
import { fuzzRound } from "./fuzz_round.ts";

const COMMANDS_PER_ROUND = 20_000;

const { values } = parseArgs({
  args: Deno.args,
  options: {
    commands: { type: "string", default: "1000000" },
    seed: { type: "string", default: String(Math.floor(Math.random() * 2 ** 30)) },
  },
});
const total = Number(values.commands), firstSeed = Number(values.seed);
if (!Number.isInteger(total) || total < 1 || !Number.isInteger(firstSeed)) {
  console.error("--commands takes a positive integer, and --seed an integer");
  Deno.exit(2);
}
for (let done = 0, seed = firstSeed; done < total; seed++) {
  const count = Math.min(COMMANDS_PER_ROUND, total - done);
  await fuzzRound(seed, count, seed % 2 === 1);
  console.log(`seed ${seed}: ${done += count} commands without a violation`);
}
// Leases that were never released still have timers.
Deno.exit(0);
