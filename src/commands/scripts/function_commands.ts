// FCALL, FCALL_RO and the FUNCTION subcommands. The engine loads and runs the libraries.
import * as errors from "../../protocol/error_replies.ts";
import { toWallMs } from "../../clock.ts";
import { functionsPayload, readFunctions, WRONG_PAYLOAD } from "../../rdb/functions.ts";
import { RUNNING_FUNCTION } from "../../store/store.ts";
import { type CommandRow, countedKeys, defineCommands } from "../define_command.ts";
import type { CommandContext, FunctionLibrary, LibraryPolicy } from "../context/context.ts";
import { globMatches } from "../../bytes/glob.ts";
import { killScripts } from "./script_commands.ts";
import { writeValue } from "../context/reply_value.ts";
import { writeStatuses } from "../server/command_info.ts";

/** FUNCTION LOAD [REPLACE] code */
function load(c: CommandContext): void {
  for (let i = 2; i < c.argCount - 1; i++) {
    if (!c.argIs(i, "REPLACE")) {
      return c.reply.error(`ERR Unknown option given: ${c.argExcerpt(i)}`);
    }
  }
  const policy = c.argCount > 3 ? "replaces" : "keeps";
  const name = c.runners.scripts.addLibraries(c, [c.argBytes(c.argCount - 1)], policy);
  if (name !== null) c.reply.bulkText(name);
}

/** FUNCTION DELETE name */
function remove(c: CommandContext): void {
  if (c.runners.scripts.removeLibrary(c, c.argText(2))) c.reply.ok();
}

/** FUNCTION FLUSH [ASYNC | SYNC] */
function flush(c: CommandContext): void {
  if (c.argCount > 3) return c.reply.error(errors.wrongSubcommand("FUNCTION", c.argText(1)));
  if (c.argCount === 3 && !c.argIs(2, "ASYNC") && !c.argIs(2, "SYNC")) {
    return c.reply.error("ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
  }
  if (c.runners.scripts.removeLibrary(c, null)) c.reply.ok();
}

/** FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE] */
function list(c: CommandContext): void {
  let pattern: Uint8Array | null = null, withCode = false;
  for (let i = 2; i < c.argCount; i++) {
    if (!withCode && c.argIs(i, "WITHCODE")) withCode = true;
    else if (pattern !== null || !c.argIs(i, "LIBRARYNAME")) {
      return c.reply.error(`ERR Unknown argument ${c.argExcerpt(i)}`);
    } else if (++i === c.argCount) {
      return c.reply.error("ERR library name argument was not given");
    } else pattern = c.argBytes(i);
  }
  const all = c.runners.scripts.libraries.filter(({ name }) =>
    pattern === null || globMatches(pattern, encoder.encode(name), true)
  );
  c.reply.array(all.length);
  for (const each of all) writeLibrary(c, each, withCode);
}

function writeLibrary(
  { reply }: CommandContext,
  { name, code, functions }: FunctionLibrary,
  withCode: boolean,
): void {
  writeValue(reply, {
    library_name: name,
    engine: "LUA",
    functions: functions.map(({ name, description, flags }) => ({
      name,
      description,
      flags: () => writeStatuses(reply, flags),
    })),
    library_code: withCode ? code : undefined,
  });
}

/** FUNCTION STATS */
function stats(c: CommandContext): void {
  const { reply, store } = c, running = store.longScripts.list(c.services.config.workerCount);
  const found = running.find(({ kind }) => kind === RUNNING_FUNCTION);
  if (found === undefined && running.length > 0) return reply.error(errors.busyWith("SCRIPT"));
  const { libraries } = c.runners.scripts;
  const functionCount = libraries.reduce((sum, { functions }) => sum + functions.length, 0);
  writeValue(reply, {
    running_script: found === undefined ? null : {
      name: found.call[1] ?? "",
      command: found.call.map((each) => Uint8Array.from(each, (letter) => letter.charCodeAt(0))),
      duration_ms: Math.max(0, Math.round(toWallMs(c.nowMs) - found.sinceMs)),
    },
    engines: { LUA: { libraries_count: libraries.length, functions_count: functionCount } },
  });
}

/** FUNCTION DUMP */
function dump(c: CommandContext): void {
  const payload = functionsPayload(c.runners.scripts.libraries.map(({ code }) => code));
  c.reply.bulk(payload, 0, payload.length);
}

/** FUNCTION RESTORE payload [FLUSH | APPEND | REPLACE] */
function restore(c: CommandContext): void {
  if (c.argCount > 4) return c.reply.error(errors.wrongSubcommand("FUNCTION", c.argText(1)));
  let policy: LibraryPolicy = "keeps";
  if (c.argCount === 4) {
    if (c.argIs(3, "REPLACE")) policy = "replaces";
    else if (c.argIs(3, "FLUSH")) policy = "clears";
    else if (!c.argIs(3, "APPEND")) {
      return c.reply.error(
        "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.",
      );
    }
  }
  const codes = readFunctions(c.argBytes(2), c.services.settings.valueBytesMax);
  if (codes === WRONG_PAYLOAD) return c.reply.error(errors.BAD_PAYLOAD);
  if (typeof codes === "string") return c.reply.error(`ERR ${codes}`);
  if (c.runners.scripts.addLibraries(c, codes, policy) !== null) c.reply.ok();
}

const FUNCTION_SUBCOMMANDS: readonly CommandRow[] = [
  {
    name: "function|delete",
    syntax: "library-name",
    flags: ["write", "noscript", "slow", "lua"],
    complexity: "O(1)",
    tips: "request_policy:all_shards response_policy:all_succeeded",
    summary: "Delete a library and its functions",
    run: remove,
  },
  {
    name: "function|dump",
    flags: ["noscript", "slow", "lua"],
    complexity: "O(N) where N is the number of functions",
    summary: "Serialize all libraries for FUNCTION RESTORE",
    run: dump,
  },
  {
    name: "function|flush",
    syntax: "[async(ASYNC | SYNC)]",
    flags: ["write", "noscript", "slow", "lua"],
    complexity: "O(N) where N is the number of functions deleted",
    tips: "request_policy:all_shards response_policy:all_succeeded",
    summary: "Delete all libraries",
    run: flush,
  },
  {
    name: "function|kill",
    flags: ["noscript", "allow_busy", "slow", "lua"],
    complexity: "O(1)",
    tips: "request_policy:all_shards response_policy:one_succeeded",
    summary: "Stop a running function that has not written",
    run: (c) => killScripts(c, RUNNING_FUNCTION),
  },
  {
    name: "function|list",
    syntax: "[LIBRARYNAME=library-name-pattern] [WITHCODE]",
    flags: ["noscript", "slow", "lua"],
    complexity: "O(N) where N is the number of functions",
    tips: "nondeterministic_output_order",
    summary: "List the libraries and their functions",
    run: list,
  },
  {
    name: "function|load",
    syntax: "[REPLACE] function-code",
    flags: ["write", "denyoom", "noscript", "slow", "lua"],
    complexity: "O(1) (considering compilation time is redundant)",
    tips: "request_policy:all_shards response_policy:all_succeeded",
    summary: "Load a library of functions",
    run: load,
  },
  {
    name: "function|restore",
    syntax: "serialized-value [policy(FLUSH | APPEND | REPLACE)]",
    flags: ["write", "denyoom", "noscript", "slow", "lua"],
    complexity: "O(N) where N is the number of functions on the payload",
    tips: "request_policy:all_shards response_policy:all_succeeded",
    summary: "Restore libraries from FUNCTION DUMP",
    run: restore,
  },
  {
    name: "function|stats",
    flags: ["noscript", "allow_busy", "slow", "lua"],
    complexity: "O(1)",
    tips: "nondeterministic_output request_policy:all_shards response_policy:special",
    summary: "Return the running function and library counts",
    run: stats,
  },
];

export const FUNCTION_COMMANDS = defineCommands("scripting", [
  {
    name: "fcall",
    syntax: "function numkeys:integer [key...] [arg...]",
    keys: [countedKeys(2, "RW access update")],
    flags: ["noscript", "stale", "skip_monitor", "no_mandatory_keys", "slow", "lua", "may_write"],
    since: "7.0.0",
    complexity: "Depends on the function that is executed.",
    summary: "Call a function",
    run: (c) => c.runners.scripts.callFunction(c, false),
  },
  {
    name: "fcall_ro",
    syntax: "function numkeys:integer [key...] [arg...]",
    keys: [countedKeys(2, "RO access")],
    flags: ["readonly", "noscript", "stale", "skip_monitor", "no_mandatory_keys", "slow", "lua"],
    since: "7.0.0",
    complexity: "Depends on the function that is executed.",
    summary: "Call a read-only function",
    run: (c) => c.runners.scripts.callFunction(c, true),
  },
  {
    name: "function",
    helpCategories: ["scripting"],
    since: "7.0.0",
    summary: "Function commands",
    subcommands: FUNCTION_SUBCOMMANDS,
  },
]);

const encoder = new TextEncoder();
