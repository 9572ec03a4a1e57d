// findArguments(), with the key specs of real commands.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { COMMANDS } from "../../../src/commands/table.ts";
import { findArguments } from "../../../src/protocol/key_spec.ts";
import { invocationOf } from "../../support/engine/invocation.ts";

function keysOf(line: string): string {
  const words = line.split(" "), { batch, argCount } = invocationOf(words);
  const { keySpecs } = COMMANDS.resolve(batch, 0, argCount)!;
  const { count, positions } = findArguments(keySpecs, batch, 0, argCount);
  return Array.from(positions.subarray(0, count), (position) => words[position]).join(" ");
}

Deno.test("findArguments() finds ranges, counted keys, options, prefixes and shard channels", () => {
  for (
    const [line, keys] of Object.entries({
      "MSET a 1 b 2": "a b",
      "BLPOP a b 0": "a b",
      "MEMORY USAGE a SAMPLES 5": "a",
      "SINTERCARD 2 a b LIMIT 5": "a b",
      "MSETEX 2 a 1 b 2 EX 5": "a b",
      "ZUNIONSTORE d 2 a b WEIGHTS 1 2": "d a b",
      "EVAL script 1 a b": "a",
      "SORT c STORE a STORE b": "c b",
      "SORT c GET store LIMIT 0 1": "c",
      "SORT c BY STORE store d": "c d",
      "GEORADIUS g 0 0 1 km STORE storedist ASC": "g storedist",
      "XREAD COUNT 1 streams a b 0 0": "a b",
      "XREADGROUP GROUP streams streams STREAMS streams >": "streams",
      "DELPREFIX a: b:": "a: b:",
      "SPUBLISH channel message": "channel",
    })
  ) assert.equal(keysOf(line), keys, line);
});

Deno.test("findArguments() finds no keys if the key count is wrong", () => {
  for (const rest of ["0 a", "-1 a", "3 a b", "x a", "1.5 a"]) {
    assert.equal(keysOf(`SINTERCARD ${rest}`), "", rest);
  }
  assert.equal(keysOf("XREAD STREAMS a b 0"), "");
});

Deno.test("findArguments() never finds a position outside the command", () => {
  const word = fc.constantFrom(
    "0",
    "1",
    "2",
    "9",
    "STORE",
    "STREAMS",
    "GROUP",
    "COUNT",
    "GET",
    "k",
  );
  const command = fc.constantFrom(...COMMANDS.all.filter(({ keySpecs }) => keySpecs.length > 0));
  fc.assert(
    fc.property(command, fc.array(word, { maxLength: 9 }), ({ keySpecs, names }, words) => {
      const { batch, argCount } = invocationOf(["name", ...words]);
      const specs = [...keySpecs, ...names.map(({ at }) => at)];
      const { count, positions } = findArguments(specs, batch, 0, argCount);
      assert.ok(positions.subarray(0, count).every((at) => at > 0 && at < argCount));
    }),
    { numRuns: 5000 },
  );
});
