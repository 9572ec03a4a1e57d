// The write sweep's coverage of the command table.
import assert from "node:assert/strict";
import { KNOWN_BREACHES, titleOf } from "../../../bench/growth/writes/known_breaches.ts";
import { DATASETS, type Row } from "../../../bench/growth/writes/rows.ts";
import { COMMANDS } from "../../../src/commands/table.ts";

/** These need the files of tables and their manager, which the sweep's server does not have. */
const FILE_COMMANDS: RegExp =
  /^table\.(switch|erase|_files\|.*|load\|(create|write|read|restore|commit))$/;

function commandNameOf({ command }: Row): string {
  const words: string[] = command.toLowerCase().split(" ");
  return (COMMANDS.find(`${words[0]}|${words[1]}`) ?? COMMANDS.get(words[0])).name;
}

Deno.test("every command that may write has a row in the write sweep", () => {
  const measured: Set<string> = new Set(DATASETS.flatMap(({ rows }) => rows.map(commandNameOf)));
  const missing: string[] = COMMANDS.all.filter(({ mayWrite }) => mayWrite)
    .map(({ name }) => name).filter((name) => !measured.has(name) && !FILE_COMMANDS.test(name));
  assert.deepEqual(missing, [], "add a row to bench/growth/writes/rows.ts");
});

Deno.test("every known breach names a row of the write sweep", () => {
  const titles: string[] = DATASETS.flatMap((dataset) =>
    dataset.rows.flatMap((row) => [titleOf(dataset, row, false), titleOf(dataset, row, true)])
  );
  for (const { rows, reason } of KNOWN_BREACHES) {
    assert.ok(titles.some((title) => rows.test(title)), reason);
  }
});
