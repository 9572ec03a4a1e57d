// COMMAND and COMMAND DOCS must match redis-server's for all shared commands, except as listed
// here.

import assert from "node:assert/strict";
import { COMMANDS } from "../../src/commands/table.ts";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { connect, plain } from "../support/clients/resp_client.ts";
import { startServer } from "../support/servers/server.ts";
import type { CommandArgument } from "../../src/commands/command_syntax.ts";
import { documentedCommands, tokensOf } from "./documented_commands.ts";
import { isUnsupported } from "./unsupported.ts";

/**
 * Fields that differ, each with its reason. Summaries, complexities and argument names are our own.
 */
const DIFFERENCES: Readonly<Record<string, string>> = {
  "debug doc_flags": "its subcommands here are meant for testing applications",
  "replconf doc_flags": "it is not for replicas here, but for redis-cli",
};
const DOCS_FIELDS = ["since", "group", "doc_flags", "deprecated_since"];
const INFO_FIELDS = "name arity flags first last step categories tips keys subcommands".split(" ");

/**
 * Indexes COMMAND's reply by name, with subcommands. Sorts unordered lists and omits prose notes.
 */
function rowsByName(reply: readonly unknown[], into = new Map<string, unknown[]>()) {
  for (const row of reply as unknown[][]) {
    const [name, arity, flags, first, last, step, categories, tips, keys, subcommands] = row;
    const specifications = (keys as unknown[][]).map((fields) =>
      fields[0] === "notes" ? fields.slice(2) : fields
    );
    const lists = [flags, categories, tips].map((list) => [...list as string[]].sort());
    const range = [first, last, step];
    into.set(name as string, [name, arity, lists[0], ...range, lists[1], lists[2], specifications]);
    rowsByName(subcommands as unknown[], into);
  }
  return into;
}

Deno.test({
  name: "COMMAND and COMMAND DOCS report the same metadata as redis-server",
  ...needsReference(),
  fn: async () => {
    await using redis = await startReference();
    await using mayfly = await startServer();
    using theirs = await connect(redis.port);
    using ours = await connect(mayfly.port);
    const ask = async (client: typeof ours, ...args: string[]) =>
      plain(await client.command("COMMAND", ...args)) as unknown[];
    const found = new Set<string>();
    const expectedRows = rowsByName(await ask(theirs)), rows = rowsByName(await ask(ours));
    for (const [name, row] of rows) {
      // A cluster node accepts these only after loading.
      const expected = name.startsWith("cluster|") ? undefined : expectedRows.get(name);
      for (let i = 0; expected !== undefined && i < row.length; i++) {
        if (!equal(row[i], expected[i])) found.add(`${name} ${INFO_FIELDS[i]}`);
      }
    }
    const expectedDocs = await documentedCommands(redis.port);
    for (const [name, { fields }] of await documentedCommands(mayfly.port)) {
      const expected = expectedDocs.get(name)?.fields;
      if (expected === undefined) continue;
      for (const field of DOCS_FIELDS) {
        if (!equal(fields.get(field), expected.get(field))) found.add(`${name} ${field}`);
      }
      if (fields.has("replaced_by") !== expected.has("replaced_by")) {
        found.add(`${name} replaced_by`);
      }
    }
    assert.deepEqual([...found].sort(), Object.keys(DIFFERENCES));
  },
});

const equal = (one: unknown, other: unknown) => JSON.stringify(one) === JSON.stringify(other);

/**
 * The order, optionality and repetition of arguments, without their names. Skips those with only
 * tokens in `ignored`.
 */
function grammarOf(
  syntax: readonly CommandArgument[],
  separator = " ",
  ignored: readonly string[] = [],
): string {
  return syntax.filter((each) =>
    !tokensOf([each]).length || tokensOf([each]).some((token) => !ignored.includes(token))
  )
    .map(({ type, token, isOptional, isMultiple, arguments: parts }) => {
      const value = parts === undefined
        ? type === "pure-token" ? "" : type === "key" ? "key" : "value"
        : grammarOf(parts, type === "oneof" ? " | " : " ", ignored);
      const text = `${token?.toUpperCase() ?? ""} ${value}`.trim() + (isMultiple ? "..." : "");
      return isOptional ? `[${text}]` : text;
    }).join(separator);
}

/**
 * Commands whose grammar is wider than Redis's, because it includes Valkey's, or allows STORE with
 * STOREDIST.
 */
const WIDER = ["bitcount", "georadius", "georadiusbymember"];

for (const reference of ["redis", "valkey"] as const) {
  Deno.test({
    name:
      `every command and option in the COMMAND DOCS of ${reference} exists, or is listed as unsupported`,
    ...needsReference(reference),
    fn: async () => {
      await using other = await startReference({ reference });
      await using mayfly = await startServer({ workers: 1 });
      const expected = await documentedCommands(other.port),
        actual = await documentedCommands(mayfly.port);
      const names = COMMANDS.all.map(({ name }) => name).filter((name) => !name.endsWith("|help"));
      assert.deepEqual([...actual.keys()], names.sort());
      const missing: string[] = [], grammars: string[] = [];
      for (const [name, { syntax, group }] of expected) {
        const own = actual.get(name)?.syntax;
        if (own === undefined) missing.push(name);
        // The cluster is managed by other means.
        if (own === undefined || group === "cluster") continue;
        const theirs = tokensOf(syntax), ours = tokensOf(own);
        missing.push(
          ...theirs.filter((token) => !ours.includes(token)).map((token) => `${name}:${token}`),
        );
        const grammar = grammarOf(own, " ", ours.filter((token) => !theirs.includes(token)));
        if (reference === "redis" && !WIDER.includes(name) && grammar !== grammarOf(syntax)) {
          grammars.push(`${name}: ${grammar} instead of ${grammarOf(syntax)}`);
        }
      }
      assert.deepEqual(missing.filter((name) => !isUnsupported(name)), []);
      assert.deepEqual(names.filter(isUnsupported), []);
      assert.deepEqual(grammars, []);
      using client = await connect(mayfly.port);
      const rules = [...expected.keys()].map((name) => `+${name}`);
      assert.equal(plain(await client.command("ACL", "SETUSER", "all", ...rules)), "+OK");
    },
  });
}
