// FT.CREATE, FT.ALTER, FT.DROPINDEX, FT.INFO and FT._LIST: search indexes come and go, and tell about themselves.
import {
  encodeDefinition,
  type IndexDefinition,
  type IndexField,
} from "../../search/definition.ts";
import * as M from "../../search/row_memory.ts";
import type { SearchIndex } from "../../search/search_index.ts";
import type { KeyAccess } from "../../users/rights.ts";
import type { EffectLog } from "../../wal/effects.ts";
import { type Command, defineCommand } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { INDEX_DENIED, logFailed, SYNTAX } from "../../protocol/error_replies.ts";
import { CHANGES, EVERY_KEY, mayUsePrefixes, READS } from "../prefix_rights.ts";
import { settleChanges } from "../../keyspace/bulk_delete.ts";
import { writeFailure } from "../context/bulk_deletion.ts";
import { deleteDocuments } from "./document_deletion.ts";
import { readAddedFields, readDefinition } from "./index_arguments.ts";

/** The most WAL space that dropping an index and its aliases takes. */
const DROP_LOG_BYTES = 131_072;

/** For so long the reply waits for rows of entries that are there already; then they are made behind it. */
const FILL_WAIT_MS = 1000;
const NO_DEFINITION = new Uint8Array(0);
const encoder = new TextEncoder();
const MEBIBYTE = 2 ** 20;
export const NO_ROW_MEMORY =
  "ERR the system granted no address space for search indexes when the server started";

/** Clients tell by these words that there is no such index: some by `no such index`, older ones by the others. */
export function noSuchIndex(name: string): string {
  return `ERR Unknown index name: ${name}: no such index`;
}

/** FT.CREATE index [ON HASH] [PREFIX count prefix ...] SCHEMA field [AS name] type ... */
function create(c: CommandContext): void {
  const { searches } = c.services, { store, session: { database } } = c, name = c.argText(1);
  if (searches.memory === null) return c.reply.error(NO_ROW_MEMORY);
  const definition = readDefinition(c);
  if (typeof definition === "string") return c.reply.error(definition);
  const prefixes = definition.prefixes.map((prefix) => encoder.encode(prefix));
  if (!mayUseIndex(c, prefixes, READS)) return;
  const problem = publish(c, name, definition, () => {
    const all = store.searches.list();
    if (all.some((each) => each.database === database && each.name === name)) {
      return "Index already exists";
    }
    return all.length >= M.INDEXES_MAX ? tooMany(all.length) : null;
  });
  if (problem === null) replyOnceFilled(c, name);
  else c.reply.error(problem);
}

/** FT.ALTER index [SKIPINITIALSCAN] SCHEMA ADD field [AS name] type ...: the index begins anew with the fields added. */
function alter(c: CommandContext): void {
  const index = openedIndex(c, CHANGES);
  if (index === null) return;
  const definition = readAddedFields(c, index.definition);
  if (typeof definition === "string") return c.reply.error(definition);
  const problem = publish(c, index.name, definition, () => problemSince(c, index));
  if (problem === null) replyOnceFilled(c, index.name);
  else c.reply.error(problem);
}

/**
 * Puts a definition there with every shard locked, so that the index hears of each later change of an entry. Gives what is
 * wrong, as `check()` finds it then.
 */
export function publish(
  c: CommandContext,
  name: string,
  definition: IndexDefinition,
  check: () => string | null,
): string | null {
  const { store, session: { database } } = c, text = encodeDefinition(definition);
  let problem: string | null = null;
  store.withAllLocked(() => {
    problem = check();
    if (problem !== null) return;
    if (!store.searches.put(database, name, text)) {
      problem = tooMany(store.searches.list().length);
      return;
    }
    c.effects?.searchIndex(database, encoder.encode(name), text);
    c.effects?.publish();
  });
  return problem;
}

/** The index has gone or changed since it was looked at. */
export function problemSince(c: CommandContext, index: SearchIndex): string | null {
  const { searches } = c.services;
  return searches.find(c.session.database, index.name) === index ? null : noSuchIndex(index.name);
}

function tooMany(count: number): string {
  return `ERR there are ${count} search indexes: drop one first`;
}

/** Rows of many hashes are made behind the reply. */
function replyOnceFilled(c: CommandContext, name: string): void {
  const { searches } = c.services, index = searches.find(c.session.database, name);
  if (index === null) return c.reply.ok();
  const waited = new Promise<void>((resolve) => setTimeout(resolve, FILL_WAIT_MS));
  c.park(Promise.race([searches.fill(index), waited]).then(() => (reply) => reply.ok()));
}

/** The index that an argument names, for a user who may use its keys so; null: the error is the reply. */
export function openedIndex(c: CommandContext, use: KeyAccess, argument = 1): SearchIndex | null {
  const name = c.argText(argument), index = c.services.searches.find(c.session.database, name);
  if (index !== null) return mayUseIndex(c, index.prefixes, use) ? index : null;
  c.reply.error(noSuchIndex(name));
  return null;
}

function mayUseIndex(
  c: CommandContext,
  prefixes: readonly Uint8Array[],
  use: KeyAccess,
): boolean {
  return mayUsePrefixes(c, prefixes.length === 0 ? EVERY_KEY : prefixes, use, INDEX_DENIED);
}

/** FT.DROPINDEX index [DD] */
function dropIndex(c: CommandContext): void {
  const { searches } = c.services, { store, session: { database } } = c;
  if (c.argCount > 3 || c.argCount === 3 && !c.argIs(2, "DD")) return c.reply.error(SYNTAX);
  const index = openedIndex(c, CHANGES);
  if (index === null) return;
  const { name } = index, effects = c.effects as EffectLog | null;
  const drop = () => {
    let wasThere = false;
    store.withAllLocked(() => {
      wasThere = searches.find(database, name) === index && store.searches.remove(database, name);
      if (!wasThere) return;
      effects?.searchIndex(database, encoder.encode(name), NO_DEFINITION);
      effects?.publish();
    });
    // Its rows go.
    searches.find(database, name);
    return wasThere;
  };
  if (c.argCount === 2) return drop() ? c.reply.ok() : c.reply.error(noSuchIndex(name));
  // The index goes last: should the server stop midway, the command can be given again.
  c.park(
    deleteDocuments(c, index).then(async (isComplete) => {
      if (!isComplete) return (reply) => reply.error(logFailed(writeFailure(c) ?? ""));
      while (effects?.admit(DROP_LOG_BYTES, searches.nowMs()) === false) await effects.whenRoom();
      const wasThere = drop();
      settleChanges(store, effects);
      return (reply) => wasThere ? reply.ok() : reply.error(noSuchIndex(name));
    }),
  );
}

/** FT._LIST */
function list(c: CommandContext): void {
  const found = c.services.searches.list(c.session.database);
  c.reply.set(found.length);
  for (const { name } of found) c.reply.bulkText(name);
}

/** FT.INFO index */
function info(c: CommandContext): void {
  const index = openedIndex(c, READS);
  if (index === null) return;
  const { name, definition: { prefixes, fields, stopwords }, rows } = index, { reply } = c;
  const count = rows.count, sizeMb = rows.usedBytes / MEBIBYTE;
  const failures = rows.number(M.FAILURES);
  const numbers: readonly (readonly [string, number])[] = [
    ["num_docs", count],
    ["max_doc_id", count],
    ["num_terms", 0],
    ["num_records", count],
  ];
  const sizes: readonly (readonly [string, number])[] = [
    ["inverted_sz_mb", 0],
    ["vector_index_sz_mb", sizeMb],
    ["total_index_memory_sz_mb", sizeMb],
  ];
  reply.map(10 + numbers.length + sizes.length + (stopwords === null ? 0 : 1));
  reply.bulkText("index_name");
  reply.bulkText(name);
  reply.bulkText("index_options");
  reply.array(0);
  reply.bulkText("index_definition");
  reply.map(4);
  pair(c, "key_type", "HASH");
  reply.bulkText("prefixes");
  const shown = prefixes.length === 0 ? [""] : prefixes;
  reply.array(shown.length);
  for (const prefix of shown) reply.bulkText(prefix);
  pair(c, "default_score", "1");
  pair(c, "indexes_all", "false");
  reply.bulkText("attributes");
  reply.array(fields.length);
  for (const field of fields) describe(c, field);
  for (const [key, value] of numbers) {
    reply.bulkText(key);
    reply.integer(value);
  }
  for (const [key, value] of sizes) {
    reply.bulkText(key);
    reply.double(value);
  }
  reply.bulkText("hash_indexing_failures");
  reply.integer(failures);
  reply.bulkText("indexing");
  reply.integer(index.isFilled ? 0 : 1);
  reply.bulkText("percent_indexed");
  reply.double(index.isFilled ? 1 : 0);
  reply.bulkText("number_of_uses");
  reply.integer(rows.number(M.SEARCHES));
  reply.bulkText("cleaning");
  reply.integer(0);
  reply.bulkText("Index Errors");
  reply.map(1);
  reply.bulkText("indexing failures");
  reply.integer(failures);
  if (stopwords === null) return;
  reply.bulkText("stopwords_list");
  reply.array(stopwords.length);
  for (const word of stopwords) reply.bulkText(word);
}

/** A field as FT.INFO has it: RESP2 has its flags in the same row as the rest. */
function describe(c: CommandContext, field: IndexField): void {
  const { reply } = c,
    parts: (readonly [string, string | number])[] = [
      ["identifier", field.name],
      ["attribute", field.alias],
      ["type", field.type],
    ];
  const flags = [...field.flags];
  if (field.type === "TEXT") parts.push(["WEIGHT", String(field.weight)]);
  else if (field.type === "TAG") {
    parts.push(["SEPARATOR", field.separator]);
    if (field.isCaseSensitive) flags.unshift("CASESENSITIVE");
  } else if (field.type === "VECTOR") {
    parts.push(
      ["algorithm", field.algorithm],
      ["data_type", field.numbers],
      ["dim", field.dimensions],
      ["distance_metric", field.metric],
      ...Object.entries(field.attributes).map(([key, value]) =>
        [key.toLowerCase(), value] as const
      ),
    );
  }
  const isMap = c.session.protocolVersion === 3;
  if (isMap) reply.map(parts.length + 1);
  else reply.array(parts.length * 2 + flags.length);
  for (const [key, value] of parts) {
    reply.bulkText(key);
    if (typeof value === "number") reply.integer(value);
    else reply.bulkText(value);
  }
  if (isMap) {
    reply.bulkText("flags");
    reply.array(flags.length);
  }
  for (const flag of flags) reply.bulkText(flag);
}

function pair({ reply }: CommandContext, key: string, value: string): void {
  reply.bulkText(key);
  reply.bulkText(value);
}

export const SEARCH_INDEX_COMMANDS: readonly Command[] = [
  defineCommand({
    name: "ft.create",
    syntax: "index [options...] SCHEMA=schema...",
    arity: -5,
    flags: ["write", "noscript", "slow"],
    unlistedFlags: ["no_multi"],
    group: "search",
    since: "1.0.0",
    complexity: "O(N) where N is the number of keys in the database.",
    example: "index SCHEMA title TAG",
    summary: "Make a search index of the hashes whose keys begin with certain prefixes",
    run: create,
  }),
  defineCommand({
    name: "ft.alter",
    syntax: "index [SKIPINITIALSCAN] SCHEMA ADD=fields...",
    arity: -6,
    flags: ["write", "noscript", "slow"],
    unlistedFlags: ["no_multi"],
    group: "search",
    since: "1.0.0",
    complexity: "O(N) where N is the number of keys in the database.",
    example: "index SCHEMA ADD title TAG",
    summary: "Add fields to a search index",
    run: alter,
  }),
  defineCommand({
    name: "ft.dropindex",
    syntax: "index [DD]",
    arity: -2,
    flags: ["write", "noscript", "slow"],
    unlistedFlags: ["no_multi"],
    group: "search",
    since: "2.0.0",
    complexity: "O(1), or O(N) with DD where N is the number of hashes that the index has.",
    summary: "Remove a search index, and with DD its hashes too",
    run: dropIndex,
  }),
  defineCommand({
    name: "ft.info",
    syntax: "index",
    arity: 2,
    flags: ["readonly", "noscript"],
    group: "search",
    since: "1.0.0",
    complexity: "O(1)",
    summary: "Tell about a search index: its fields, hashes and memory",
    run: info,
  }),
  defineCommand({
    name: "ft._list",
    arity: 1,
    flags: ["readonly", "noscript"],
    group: "search",
    since: "2.0.0",
    complexity: "O(N) where N is the number of indexes.",
    summary: "List the search indexes of the database",
    run: list,
  }),
];
