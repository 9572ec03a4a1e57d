// The definitions of the search commands. Their handlers are loaded on first use.
import { type CommandDefinition, type CommandFlag, OWN_SINCE } from "../command_definition.ts";
import type { CommandContext } from "../context/context.ts";
import { defineCommands } from "../define_command.ts";
import { LateModule } from "../late_module.ts";
import type * as Handlers from "./search_handlers.ts";

export const SEARCH_HANDLERS = new LateModule<typeof Handlers>(
  "the search commands",
  () => import("./search_handlers.ts"),
);

/** Returns null if all code that the search commands need is ready. */
export function loadSearch(c: CommandContext): Promise<void> | null {
  return SEARCH_HANDLERS.load() ?? SEARCH_HANDLERS.exports.loadLanguages(c);
}

const READS: readonly CommandFlag[] = ["readonly", "slow", "undeclared_keys"];
const CHANGES: readonly CommandFlag[] = ["write", "noscript", "slow", "undeclared_keys"];
const INTERNAL: readonly CommandFlag[] = ["admin", "noscript", "slow", "no_forward"];
const QUERY_COMPLEXITY =
  "O(N) where N is the number of documents that the most selective filter matches.";

function handledBy(
  name: keyof typeof Handlers.handlers,
  flags: readonly CommandFlag[],
): Pick<CommandDefinition, "flags" | "load" | "run"> {
  return {
    flags,
    load: loadSearch,
    run(c) {
      const { respond, handlers } = SEARCH_HANDLERS.exports;
      respond(c, () => handlers[name](c));
    },
  };
}

export const SEARCH_COMMANDS = defineCommands("search", [
  {
    ...handledBy("change", [...CHANGES, "denyoom"]),
    name: "ft.create",
    syntax: "index [options...] SCHEMA=schema...",
    arity: -5,
    complexity: "O(N) where N is the number of keys in the database.",
    summary: "Create a search index over hashes or JSON documents",
  },
  {
    ...handledBy("change", [...CHANGES, "denyoom"]),
    name: "ft.alter",
    syntax: "index [SKIPINITIALSCAN] SCHEMA ADD=fields...",
    arity: -6,
    complexity: "O(N) where N is the number of keys in the database.",
    summary: "Add fields to a search index",
  },
  {
    ...handledBy("change", CHANGES),
    name: "ft.dropindex",
    syntax: "index [DD]",
    since: "2.0.0",
    complexity: "O(1), or O(N) with DD where N is the number of documents.",
    summary: "Delete a search index, and with DD its documents",
  },
  {
    ...handledBy("change", CHANGES),
    name: "ft.aliasadd",
    syntax: "alias index",
    complexity: "O(1)",
    summary: "Add an alias to a search index",
  },
  {
    ...handledBy("change", CHANGES),
    name: "ft.aliasupdate",
    syntax: "alias index",
    complexity: "O(1)",
    summary: "Add an alias to a search index, or move it there",
  },
  {
    ...handledBy("change", CHANGES),
    name: "ft.aliasdel",
    syntax: "alias",
    complexity: "O(1)",
    summary: "Delete an alias of a search index",
  },
  {
    ...handledBy("query", READS),
    name: "ft.aliaslist",
    syntax: "index",
    since: "8.10.0",
    complexity: "O(N) where N is the number of aliases.",
    summary: "List the aliases of a search index",
  },
  {
    ...handledBy("query", READS),
    name: "ft.info",
    syntax: "index",
    complexity: "O(1)",
    summary: "Return the definition and statistics of a search index",
  },
  {
    ...handledBy("list", READS),
    name: "ft._list",
    since: "2.0.0",
    complexity: "O(N) where N is the number of indexes.",
    summary: "List the search indexes of the database",
  },
  {
    ...handledBy("query", READS),
    name: "ft.search",
    syntax: "index query [options...]",
    complexity: QUERY_COMPLEXITY,
    summary: "Search by text, tags, numbers, location or vector similarity",
  },
  {
    ...handledBy("query", READS),
    name: "ft.aggregate",
    syntax: "index query [steps...]",
    since: "1.1.0",
    complexity: QUERY_COMPLEXITY,
    summary: "Search, and then group, sort and transform the results",
  },
  {
    ...handledBy("query", READS),
    name: "ft.hybrid",
    syntax: "index SEARCH=query VSIM=field vector [options...]",
    since: "8.4.0",
    complexity: QUERY_COMPLEXITY,
    summary: "Fuse the rankings of a text search and a vector search",
  },
  {
    ...handledBy("query", READS),
    name: "ft.tagvals",
    syntax: "index field",
    complexity: "O(N) where N is the number of distinct tags.",
    summary: "List the distinct values of a tag field",
  },
  {
    name: "ft.cursor",
    since: "1.1.0",
    complexity: "Depends on subcommand.",
    summary: "A container for aggregation cursor commands",
    subcommands: [
      {
        ...handledBy("readCursor", [...READS, "asks_nodes"]),
        name: "ft.cursor|read",
        syntax: "index cursor:integer [COUNT=count:integer]",
        complexity: "O(N) where N is the number of rows returned.",
        summary: "Return the next rows of an aggregation",
      },
      {
        ...handledBy("deleteCursor", READS),
        name: "ft.cursor|del",
        syntax: "index cursor:integer",
        complexity: "O(N) where N is the number of rows left.",
        summary: "Delete an aggregation cursor",
      },
    ],
  },
  {
    name: "ft._shard",
    since: OWN_SINCE,
    complexity: "Depends on subcommand.",
    summary: "A container for the internal search commands of a cluster",
    subcommands: [
      {
        ...handledBy("shardPart", ["readonly", ...INTERNAL]),
        name: "ft._shard|part",
        syntax: "bytes:integer subcommand argument...",
        complexity: "Depends on subcommand.",
        summary: "Internal: run a query on one shard group, list its documents or load them",
      },
      {
        ...handledBy("shardDefinitions", ["readonly", ...INTERNAL]),
        name: "ft._shard|definitions",
        complexity: "O(N) where N is the number of indexes.",
        summary: "Internal: return a shard group's index definitions",
      },
      {
        ...handledBy("shardChecksum", ["readonly", ...INTERNAL]),
        name: "ft._shard|checksum",
        syntax: "index",
        complexity: "O(N) where N is the number of indexes.",
        summary: "Internal: return a checksum of the index definitions, and resolve an alias",
      },
      {
        ...handledBy("shardDiff", ["readonly", ...INTERNAL]),
        name: "ft._shard|diff",
        syntax: "digest",
        complexity: "O(N) where N is the number of indexes.",
        summary: "Internal: return the index definitions that another shard group lacks",
      },
      {
        ...handledBy("shardSync", ["write", ...INTERNAL]),
        name: "ft._shard|sync",
        syntax: "checksum",
        complexity: "O(N) where N is the number of keys in the database.",
        summary: "Internal: fetch the index definitions that differ from the first shard group's",
      },
      {
        ...handledBy("shardChange", ["write", ...INTERNAL]),
        name: "ft._shard|change",
        syntax: "command argument...",
        complexity: "O(N) where N is the number of keys in the database.",
        summary: "Internal: change an index on one shard group",
      },
      {
        ...handledBy("shardEmpty", ["write", ...INTERNAL]),
        name: "ft._shard|empty",
        syntax: "index",
        complexity: "O(N) where N is the number of documents in the index.",
        summary: "Internal: delete a shard group's documents",
      },
    ],
  },
]);
