// The definitions of the JSON commands. Their handlers and the JSONPath parser are loaded on first
// use.
import { TYPE_JSON } from "../../store/store.ts";
import type { CommandDefinition } from "../command_definition.ts";
import { CHANGE_ALL, defineCommands, keyAt, keyRange, READ, READ_EACH } from "../define_command.ts";
import { LateModule } from "../late_module.ts";
import type * as Handlers from "./json_handlers.ts";

export const JSON_HANDLERS = new LateModule<typeof Handlers>(
  "the JSON commands",
  () => import("./json_handlers.ts"),
);

const COMMON = {
  complexity: "O(N) where N is the size of the document.",
  load: JSON_HANDLERS.load,
} as const;

type WriteName = keyof typeof Handlers.writes;
type SharedDefinition =
  & Pick<CommandDefinition, "name" | "keys" | "kind" | "flags" | "run" | "prepare">
  & typeof COMMON;

function readCommand(
  name: Exclude<keyof typeof Handlers.reads, "beginMget" | "mgetOne" | "stringBytes" | "writeNode">,
): SharedDefinition {
  return {
    ...COMMON,
    name: `json.${name}`,
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["slow"],
    run(c) {
      const { orError, reads } = JSON_HANDLERS.exports;
      orError(c, () => reads[name](c));
    },
  };
}

/**
 * Returns the common part of a write command's definition. The kind is CHANGE_ALL so that
 * `prepare()` can parse the arguments before the lock is taken.
 */
function writeCommand(name: WriteName, keyFlags = "RW update"): SharedDefinition {
  return {
    ...COMMON,
    name: `json.${name}`,
    keys: [keyAt(1, keyFlags)],
    kind: CHANGE_ALL,
    flags: ["denyoom", "slow"],
    prepare: (c) => JSON_HANDLERS.exports.prepareUpdate(c, JSON_HANDLERS.exports.writes[name]),
    run: (c) => JSON_HANDLERS.exports.runUpdate(c),
  };
}

/**
 * Like `writeCommand()`, for a command that only shrinks its document and may run at full memory.
 */
function shrinkCommand(name: WriteName, keyFlags = "RW delete"): SharedDefinition {
  return { ...writeCommand(name, keyFlags), flags: ["slow"] };
}

export const JSON_COMMANDS = defineCommands("json", [
  {
    ...writeCommand("set"),
    syntax: "key path value [condition(NX | XX)] [FPHA=precision(BF16 | FP16 | FP32 | FP64)]",
    summary: "Set the value at a path, keeping the key's TTL",
  },
  {
    ...writeCommand("mset"),
    syntax: "{triplet(key path value)}...",
    keys: [keyRange(1, -1, "RW update", 3)],
    since: "2.6.0",
    summary: "Set values in several documents atomically",
  },
  {
    ...writeCommand("merge"),
    syntax: "key path value",
    since: "2.6.0",
    summary: "Apply a merge patch (RFC 7396) to the values at a path",
  },
  {
    ...shrinkCommand("del"),
    syntax: "key [path]",
    summary: "Delete the values at a path",
  },
  {
    ...shrinkCommand("del"),
    name: "json.forget",
    syntax: "key [path]",
    summary: "Delete the values at a path, like JSON.DEL",
  },
  {
    ...shrinkCommand("clear"),
    syntax: "key [path]",
    since: "2.0.0",
    summary: "Empty the arrays and objects at a path, and set numbers to 0",
  },
  {
    ...writeCommand("toggle", "RW access update"),
    syntax: "key [path]",
    since: "2.0.0",
    summary: "Invert the booleans at a path",
  },
  {
    ...writeCommand("numincrby", "RW access update"),
    syntax: "key path value:double",
    summary: "Add to the numbers at a path",
  },
  {
    ...writeCommand("nummultby", "RW access update"),
    syntax: "key path value:double",
    summary: "Multiply the numbers at a path",
  },
  {
    ...writeCommand("numpowby", "RW access update"),
    syntax: "key path value:double",
    summary: "Raise the numbers at a path to a power",
  },
  {
    ...writeCommand("strappend", "RW access update"),
    syntax: "key [path] value",
    summary: "Append to the strings at a path",
  },
  {
    ...writeCommand("arrappend", "RW access update"),
    syntax: "key path value...",
    summary: "Append values to the arrays at a path",
  },
  {
    ...writeCommand("arrinsert", "RW access update"),
    syntax: "key path index:integer value...",
    summary: "Insert values into the arrays at a path",
  },
  {
    ...shrinkCommand("arrpop", "RW access delete"),
    syntax: "key [FORMAT=format(STRINGS | EXPAND1 | EXPAND)] [path] [index:integer]",
    summary: "Remove and return an element of the arrays at a path",
  },
  {
    ...shrinkCommand("arrtrim", "RW access delete"),
    syntax: "key path start:integer stop:integer",
    summary: "Trim the arrays at a path to a range",
  },
  {
    ...readCommand("get"),
    cachedRead: { type: TYPE_JSON, writers: ["json.set"] },
    syntax:
      "key [INDENT=indent] [NEWLINE=newline] [SPACE=space] [FORMAT=format(STRING | EXPAND1 | EXPAND)] [path...]",
    summary: "Return the values at one or more paths as JSON",
  },
  {
    ...readCommand("type"),
    syntax: "key [path]",
    summary: "Return the types of the values at a path",
  },
  {
    ...readCommand("strlen"),
    syntax: "key [path]",
    summary: "Return the lengths of the strings at a path",
  },
  {
    ...readCommand("arrlen"),
    syntax: "key [path]",
    summary: "Return the lengths of the arrays at a path",
  },
  {
    ...readCommand("arrindex"),
    syntax: "key path value [start:integer] [stop:integer]",
    summary: "Return the first index of a value in the arrays at a path",
  },
  {
    ...readCommand("objlen"),
    syntax: "key [path]",
    summary: "Return the number of members of the objects at a path",
  },
  {
    ...readCommand("objkeys"),
    syntax: "key [path]",
    summary: "Return the member names of the objects at a path",
  },
  {
    ...readCommand("resp"),
    syntax: "key [path]",
    summary: "Return the values at a path as RESP",
  },
  {
    ...COMMON,
    name: "json.mget",
    syntax: "key... path",
    keys: [keyRange(1, -2, "RO access")],
    kind: READ_EACH,
    flags: ["slow"],
    summary: "Return the values at a path in several documents",
    begin: (c, keys) => JSON_HANDLERS.exports.reads.beginMget(c, keys),
    each: (c, index) => JSON_HANDLERS.exports.reads.mgetOne(c, index),
    run: () => {},
  },
  {
    name: "json.debug",
    complexity: "Depends on subcommand.",
    summary: "A container for JSON debugging commands",
    subcommands: [
      {
        ...readCommand("debugMemory"),
        name: "json.debug|memory",
        syntax: "key [path]",
        keys: [keyAt(2, "RO")],
        summary: "Return the size in bytes of the values at a path",
      },
    ],
  },
]);
