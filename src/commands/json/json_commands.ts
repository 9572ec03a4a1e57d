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
  since: "1.0.0",
  complexity: "O(N) where N is the size of the document.",
  load: JSON_HANDLERS.load,
} as const;

type SharedDefinition =
  & Pick<CommandDefinition, "keys" | "kind" | "flags" | "run" | "prepare">
  & typeof COMMON;

function readCommand(
  name: Exclude<keyof typeof Handlers.reads, "beginMget" | "mgetOne" | "stringBytes" | "writeNode">,
): SharedDefinition {
  return {
    ...COMMON,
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
function writeCommand(name: keyof typeof Handlers.writes): SharedDefinition {
  return {
    ...COMMON,
    keys: [keyAt(1, "RW update")],
    kind: CHANGE_ALL,
    flags: ["denyoom", "slow"],
    prepare: (c) => JSON_HANDLERS.exports.prepareUpdate(c, JSON_HANDLERS.exports.writes[name]),
    run: (c) => JSON_HANDLERS.exports.runUpdate(c),
  };
}

/**
 * Like `writeCommand()`, for a command that only shrinks its document and may run at full memory.
 */
function shrinkCommand(name: keyof typeof Handlers.writes): SharedDefinition {
  return { ...writeCommand(name), keys: [keyAt(1, "RW delete")], flags: ["slow"] };
}

export const JSON_COMMANDS = defineCommands("json", [
  {
    ...writeCommand("set"),
    name: "json.set",
    syntax: "key path value [condition(NX | XX)] [FPHA=precision(BF16 | FP16 | FP32 | FP64)]",
    summary: "Set the value at a path, keeping the key's TTL",
  },
  {
    ...writeCommand("mset"),
    name: "json.mset",
    syntax: "{triplet(key path value)}...",
    keys: [keyRange(1, -1, "RW update", 3)],
    since: "2.6.0",
    summary: "Set values in several documents atomically",
  },
  {
    ...writeCommand("merge"),
    name: "json.merge",
    syntax: "key path value",
    since: "2.6.0",
    summary: "Apply a merge patch (RFC 7396) to the values at a path",
  },
  {
    ...shrinkCommand("del"),
    name: "json.del",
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
    name: "json.clear",
    syntax: "key [path]",
    since: "2.0.0",
    summary: "Empty the arrays and objects at a path, and set numbers to 0",
  },
  {
    ...writeCommand("toggle"),
    name: "json.toggle",
    syntax: "key [path]",
    keys: [keyAt(1, "RW access update")],
    since: "2.0.0",
    summary: "Invert the booleans at a path",
  },
  {
    ...writeCommand("numincrby"),
    name: "json.numincrby",
    syntax: "key path value:double",
    keys: [keyAt(1, "RW access update")],
    summary: "Add to the numbers at a path",
  },
  {
    ...writeCommand("nummultby"),
    name: "json.nummultby",
    syntax: "key path value:double",
    keys: [keyAt(1, "RW access update")],
    summary: "Multiply the numbers at a path",
  },
  {
    ...writeCommand("numpowby"),
    name: "json.numpowby",
    syntax: "key path value:double",
    keys: [keyAt(1, "RW access update")],
    summary: "Raise the numbers at a path to a power",
  },
  {
    ...writeCommand("strappend"),
    name: "json.strappend",
    syntax: "key [path] value",
    keys: [keyAt(1, "RW access update")],
    summary: "Append to the strings at a path",
  },
  {
    ...writeCommand("arrappend"),
    name: "json.arrappend",
    syntax: "key path value...",
    keys: [keyAt(1, "RW access update")],
    summary: "Append values to the arrays at a path",
  },
  {
    ...writeCommand("arrinsert"),
    name: "json.arrinsert",
    syntax: "key path index:integer value...",
    keys: [keyAt(1, "RW access update")],
    summary: "Insert values into the arrays at a path",
  },
  {
    ...shrinkCommand("arrpop"),
    name: "json.arrpop",
    syntax: "key [FORMAT=format(STRINGS | EXPAND1 | EXPAND)] [path] [index:integer]",
    keys: [keyAt(1, "RW access delete")],
    summary: "Remove and return an element of the arrays at a path",
  },
  {
    ...shrinkCommand("arrtrim"),
    name: "json.arrtrim",
    syntax: "key path start:integer stop:integer",
    keys: [keyAt(1, "RW access delete")],
    summary: "Trim the arrays at a path to a range",
  },
  {
    ...readCommand("get"),
    name: "json.get",
    cachedRead: { type: TYPE_JSON, writers: ["json.set"] },
    syntax:
      "key [INDENT=indent] [NEWLINE=newline] [SPACE=space] [FORMAT=format(STRING | EXPAND1 | EXPAND)] [path...]",
    summary: "Return the values at one or more paths as JSON",
  },
  {
    ...readCommand("type"),
    name: "json.type",
    syntax: "key [path]",
    summary: "Return the types of the values at a path",
  },
  {
    ...readCommand("strlen"),
    name: "json.strlen",
    syntax: "key [path]",
    summary: "Return the lengths of the strings at a path",
  },
  {
    ...readCommand("arrlen"),
    name: "json.arrlen",
    syntax: "key [path]",
    summary: "Return the lengths of the arrays at a path",
  },
  {
    ...readCommand("arrindex"),
    name: "json.arrindex",
    syntax: "key path value [start:integer] [stop:integer]",
    summary: "Return the first index of a value in the arrays at a path",
  },
  {
    ...readCommand("objlen"),
    name: "json.objlen",
    syntax: "key [path]",
    summary: "Return the number of members of the objects at a path",
  },
  {
    ...readCommand("objkeys"),
    name: "json.objkeys",
    syntax: "key [path]",
    summary: "Return the member names of the objects at a path",
  },
  {
    ...readCommand("resp"),
    name: "json.resp",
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
    since: "1.0.0",
    summary: "Return the values at a path in several documents",
    begin: (c, keys) => JSON_HANDLERS.exports.reads.beginMget(c, keys),
    each: (c, index) => JSON_HANDLERS.exports.reads.mgetOne(c, index),
    run: () => {},
  },
  {
    name: "json.debug",
    since: "1.0.0",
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
