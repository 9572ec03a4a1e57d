// The command benchmark's coverage of the command table.
import assert from "node:assert/strict";
import { CASES, forgottenCommands, UNMEASURED } from "../../../bench/commands/cases.ts";
import { COMMANDS } from "../../../src/commands/table.ts";

Deno.test("every command has a benchmark case, or a reason why not", () => {
  assert.deepEqual(forgottenCommands(), [], "add a script to bench/commands/datasets.ts");
});

Deno.test("every reason applies to a command, and to none that has a case", () => {
  const measured = CASES.flatMap(({ commands }) => commands);
  for (const [names, reason] of UNMEASURED) {
    assert.ok(COMMANDS.all.some(({ name }) => names.test(name)), reason);
    assert.deepEqual(measured.filter((name) => names.test(name)), [], reason);
  }
});
