// Rules that every command definition follows.
import assert from "node:assert/strict";
import { type CommandArgument, parseSyntax } from "../../../src/commands/command_syntax.ts";
import * as D from "../../../src/commands/define_command.ts";
import { COMMANDS } from "../../../src/commands/table.ts";
import { findArguments } from "../../../src/protocol/key_spec.ts";
import { RequestBatch } from "../../../src/protocol/request_batch.ts";
import { isForeignCommand } from "../../../src/acl/foreign_commands.ts";

function flatten(all: readonly CommandArgument[]): CommandArgument[] {
  return all.flatMap((argument) => [argument, ...flatten(argument.arguments ?? [])]);
}

Deno.test("definitions have unique names, a summary and a version", () => {
  assert.equal(new Set(COMMANDS.all.map(({ name }) => name)).size, COMMANDS.all.length);
  for (const { name, arity, definition, subcommands } of COMMANDS.all) {
    assert.match(name, /^[a-z_.]+(?:\|[a-z-]+)?$/);
    assert.notEqual(arity, 0, name);
    assert.match(definition.summary, /^[^\r\n]*[^.\r\n]$/, name);
    assert.match(definition.since, /^\d+\.\d+\.\d+$/, name);
    assert.ok(definition.run !== undefined || subcommands !== null, name);
    // Modules and these containers have more commands in Redis than here.
    if (!/\.|^(?:cluster|debug|module|sentinel)\|/.test(name)) {
      assert.ok(!isForeignCommand(name), name);
    }
    for (const [word, each] of subcommands ?? []) assert.equal(each.name, `${name}|${word}`);
  }
});

Deno.test("the keys of a definition suit its kind", () => {
  for (const { name, kind, keys, hasOneKey, begin, each } of COMMANDS.all) {
    const isPerKey = kind === D.READ_EACH;
    assert.equal(begin !== undefined, isPerKey, name);
    assert.equal(each !== undefined, isPerKey, name);
    if (isPerKey) assert.deepEqual(keys.map(({ search }) => search), [D.RANGE], name);
    if (kind !== D.UNLOCKED) assert.ok(keys.length > 0, name);
    if (kind !== D.READ && kind !== D.CHANGE) continue;
    assert.ok(hasOneKey || keys.slice(1).every(({ search }) => search === D.DERIVED), name);
  }
});

Deno.test("every key in the syntax of a definition refers to one of its key specifications", () => {
  for (const { name, keySpecs, definition } of COMMANDS.all) {
    for (const { keySpec } of flatten(parseSyntax(definition.syntax ?? ""))) {
      assert.ok(keySpec === undefined || keySpec < keySpecs.length, name);
    }
  }
});

Deno.test("a command's key range has the same keys as its specifications", () => {
  const batch = new RequestBatch();
  for (const command of COMMANDS.all) {
    const { name, kind, keys, firstKey, lastKey, keyStep } = command;
    if (kind === D.READ_EACH) assert.notEqual(lastKey, 0, name);
    for (let argCount = 1; lastKey !== 0 && argCount < 9; argCount++) {
      const { count, positions } = findArguments(keys, batch, 0, argCount), range: number[] = [];
      for (let at = firstKey; at <= command.lastKeyIn(argCount); at += keyStep) range.push(at);
      assert.deepEqual(range, [...positions.subarray(0, count)], `${name} ${argCount}`);
    }
  }
});
