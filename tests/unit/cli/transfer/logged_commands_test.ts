// The client forms of commands that only Redis or Valkey logs.
import assert from "node:assert/strict";
import { replayOf } from "../../../../src/cli/transfer/logged_commands.ts";

Deno.test("replayOf() restores the keyword that Valkey does not check", () => {
  for (const name of ["HGETDEL", "HPERSIST"]) {
    const { words } = replayOf(name, [name, "key", "*", "1", "field"])!;
    assert.deepEqual(words, [name, "key", "FIELDS", "1", "field"]);
  }
});
