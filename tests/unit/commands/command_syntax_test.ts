// The notation for the arguments of a command.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { arityOf, parseSyntax } from "../../../src/commands/command_syntax.ts";
import { COMMANDS } from "../../../src/commands/table.ts";

Deno.test("parseSyntax() reads types, tokens, choices, repetition and versions", () => {
  assert.deepEqual(parseSyntax("key [{GET=p:pattern#1}...] when(NX | '*'/auto)@6.2.0@-7.0.0"), [
    { name: "key", type: "key", keySpec: 0 },
    {
      name: "p",
      type: "pattern",
      keySpec: 1,
      token: "GET",
      isOptional: true,
      isMultiple: true,
      isTokenRepeated: true,
    },
    {
      name: "when",
      type: "oneof",
      since: "6.2.0",
      deprecatedSince: "7.0.0",
      arguments: [
        { name: "nx", type: "pure-token", token: "NX" },
        { name: "auto", type: "pure-token", token: "*" },
      ],
    },
  ]);
});

Deno.test("parseSyntax() names the position of an error", () => {
  assert.throws(() => parseSyntax("key [count:integer"), /expected "\]" at offset 18/);
  assert.throws(() => parseSyntax("a(b c | d)"), /expected a name at offset 6/);
  assert.throws(() => parseSyntax("count:number"), /expected a space at offset 5/);
});

Deno.test("parseSyntax() either accepts a corrupted syntax or throws a SyntaxError", () => {
  const texts = fc.constantFrom(...COMMANDS.all.map(({ definition }) => definition.syntax ?? ""));
  const insertion = fc.string({ unit: fc.constantFrom(..."[]{}()|.:=@#'/ aA1"), maxLength: 3 });
  fc.assert(
    fc.property(texts, fc.nat(), fc.nat(3), insertion, (text, position, removed, inserted) => {
      const at = position % (text.length + 1);
      try {
        parseSyntax(text.slice(0, at) + inserted + text.slice(at + removed));
      } catch (error) {
        assert.ok(error instanceof SyntaxError, String(error));
      }
    }),
    { numRuns: 2000 },
  );
});

Deno.test("arityOf() counts the required words, and is negative if more may follow", () => {
  assert.equal(arityOf("a", ""), 1);
  assert.equal(arityOf("a|b", "key EX=seconds"), 5);
  assert.equal(arityOf("a", "key [count]"), -2);
  assert.equal(arityOf("a", "pair(key value)..."), -3);
  assert.equal(arityOf("a", "side(LEFT | RIGHT)"), 2);
  assert.equal(arityOf("a", "ttl(EX=seconds | PERSIST)"), -2);
});
