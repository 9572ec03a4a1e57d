// COMMAND DOCS and COMMAND beside redis-server: the same for every command that both have, but for what is listed here.

import assert from "node:assert/strict";
import { COMMANDS } from "../../src/commands/table.ts";
import { needs } from "../support/needs.ts";
import { startRedis } from "../support/redis_server.ts";
import { connect, plain } from "../support/resp_client.ts";
import { startServer } from "../support/server.ts";

/** A reply to COMMAND DOCS by name, subcommands included; each a map of its fields. */
function byName(reply: readonly unknown[], into = new Map<string, Map<string, unknown>>()) {
  for (let i = 0; i < reply.length; i += 2) {
    const fields = reply[i + 1] as unknown[];
    const map = new Map<string, unknown>();
    for (let at = 0; at < fields.length; at += 2) map.set(fields[at] as string, fields[at + 1]);
    into.set(reply[i] as string, map);
    const subcommands = map.get("subcommands") as unknown[] | undefined;
    if (subcommands !== undefined) byName(subcommands, into);
  }
  return into;
}

/** Without what Redis has since a later version than the server's. */
function known(list: unknown): unknown {
  if (!Array.isArray(list)) return list;
  return list.filter((each) => {
    const since = Array.isArray(each) ? each[each.indexOf("since") + 1] : "";
    return !/^(?:7\.[1-9]|[89])/.test(String(since));
  });
}

/** Fields of commands that differ, each with its reason. Texts of our own are not compared: summary, complexity, replacement. */
const DIFFERENCES: Readonly<Record<string, string>> = {
  "client|pause since": "Redis names a version before the first stable one, and since 7.2 this one",
  "debug doc_flags": "its subcommands here are for everybody who tests an application",
  "wait group": "it is described beside what else a connection waits for",
  "zrank arity": "WITHSCORE came with Redis 7.2",
  "zrevrank arity": "as of ZRANK",
};
const DOCS_FIELDS = ["since", "group", "doc_flags", "deprecated_since"];
const INFO_FIELDS = "name arity flags first last step categories tips keys subcommands".split(" ");

/** A reply to COMMAND by name, subcommands included; lists whose order says nothing are sorted, and notes in prose left out. */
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
  name: "COMMAND and COMMAND DOCS tell the same facts as redis-server's",
  ...needs("redis-server"),
  fn: async () => {
    await using redis = await startRedis();
    await using mayfly = await startServer();
    using theirs = await connect(redis.port);
    using ours = await connect(mayfly.port);
    const ask = async (client: typeof ours, ...args: string[]) =>
      plain(await client.command("COMMAND", ...args)) as unknown[];
    const found = new Set<string>();
    const expectedRows = rowsByName(await ask(theirs)), rows = rowsByName(await ask(ours));
    for (const [name, row] of rows) {
      const expected = expectedRows.get(name);
      for (let i = 0; expected !== undefined && i < row.length; i++) {
        if (!equal(row[i], expected[i])) found.add(`${name} ${INFO_FIELDS[i]}`);
      }
    }
    const expectedDocs = byName(await ask(theirs, "DOCS"));
    for (const [name, fields] of byName(await ask(ours, "DOCS"))) {
      const expected = expectedDocs.get(name);
      if (expected === undefined) continue;
      for (const field of DOCS_FIELDS) {
        if (!equal(fields.get(field), expected.get(field))) found.add(`${name} ${field}`);
      }
      assert.equal(fields.has("replaced_by"), expected.has("replaced_by"), name);
    }
    assert.deepEqual([...found].sort(), Object.keys(DIFFERENCES));
  },
});

const equal = (one: unknown, other: unknown) => JSON.stringify(one) === JSON.stringify(other);

Deno.test({
  name: "COMMAND DOCS tells the arguments that redis-server's does",
  ...needs("redis-server"),
  fn: async () => {
    await using redis = await startRedis();
    await using mayfly = await startServer();
    using expectedFrom = await connect(redis.port);
    using actualFrom = await connect(mayfly.port);
    const expected = byName(plain(await expectedFrom.command("COMMAND", "DOCS")) as unknown[]);
    const actual = byName(plain(await actualFrom.command("COMMAND", "DOCS")) as unknown[]);
    const names = COMMANDS.all.map(({ name }) => name).filter((name) => !name.endsWith("|help"));
    assert.deepEqual([...actual.keys()].sort(), names.sort());
    let compared = 0;
    for (const [name, fields] of actual) {
      const own = expected.get(name);
      if (own === undefined) continue;
      assert.deepEqual(known(fields.get("arguments")), own.get("arguments"), name);
      compared++;
    }
    assert.ok(compared >= 145, `${compared} commands`);
  },
});
