// The SCRIPT subcommands, which manage the shared script cache and kill long-running scripts.
import * as errors from "../../protocol/error_replies.ts";
import { type CommandRow, defineCommands } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { RUNNING_SCRIPT } from "../../store/store.ts";

/** SCRIPT EXISTS sha1 [sha1 ...] */
function exists(c: CommandContext): void {
  c.reply.array(c.argCount - 2);
  for (let i = 2; i < c.argCount; i++) {
    c.reply.integer(c.store.scripts.has(c.argText(i).toLowerCase()) ? 1 : 0);
  }
}

/** SCRIPT SHOW sha1 */
function show(c: CommandContext): void {
  const code = c.store.scripts.findPooled(c.argText(2).toLowerCase());
  if (code === null) c.reply.error("NOSCRIPT No matching script.");
  else c.reply.bulk(code, 0, code.length);
}

/** SCRIPT FLUSH [ASYNC | SYNC] */
function flush(c: CommandContext): void {
  if (!isFlushMode(c)) return c.reply.error("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  c.store.scripts.clear();
  c.services.cluster?.noteCatalogChange();
  c.reply.ok();
}

/** Whether FLUSH is followed by nothing, ASYNC or SYNC. All three behave the same. */
function isFlushMode(c: CommandContext): boolean {
  return c.argCount === 2 || (c.argCount === 3 && (c.argIs(2, "ASYNC") || c.argIs(2, "SYNC")));
}

/**
 * SCRIPT KILL, FUNCTION KILL. Stops the long-running scripts on other workers that have not
 * written.
 */
export function killScripts(c: CommandContext, wanted: number): void {
  const { longScripts } = c.store, running = longScripts.list(c.services.config.workerCount);
  if (running.length === 0) return c.reply.error(errors.NOT_BUSY);
  const all = running.filter(({ kind }) => kind === wanted);
  if (all.length === 0) {
    return c.reply.error(errors.busyWith(wanted === RUNNING_SCRIPT ? "FUNCTION" : "SCRIPT"));
  }
  const killable = all.filter(({ hasWritten }) => !hasWritten);
  if (killable.length === 0) return c.reply.error(errors.SCRIPT_HAS_WRITTEN);
  for (const each of killable) longScripts.end(each);
  c.reply.ok();
}

const SCRIPT_SUBCOMMANDS: readonly CommandRow[] = [
  {
    name: "script|exists",
    syntax: "sha1...",
    flags: ["noscript", "slow", "lua"],
    complexity: "O(N)",
    tips: "request_policy:all_shards response_policy:agg_logical_and",
    summary: "Check whether scripts are cached",
    run: exists,
  },
  {
    name: "script|flush",
    syntax: "[async(ASYNC | SYNC)]@6.2.0",
    flags: ["noscript", "slow", "lua"],
    complexity: "O(N)",
    tips: "request_policy:all_nodes response_policy:all_succeeded",
    summary: "Clear the script cache",
    run: flush,
  },
  {
    name: "script|kill",
    flags: ["noscript", "allow_busy", "slow", "lua"],
    complexity: "O(1)",
    tips: "request_policy:all_shards response_policy:one_succeeded",
    summary: "Stop a running script that has not written",
    run: (c) => killScripts(c, RUNNING_SCRIPT),
  },
  {
    name: "script|show",
    syntax: "sha1",
    flags: ["noscript", "stale"],
    since: "8.0.0",
    complexity: "O(1)",
    summary: "Return the source of a cached script",
    run: show,
  },
  {
    name: "script|load",
    syntax: "script",
    flags: ["noscript", "stale", "slow", "lua"],
    complexity: "O(N) with N being the length in bytes of the script body.",
    tips: "request_policy:all_nodes response_policy:all_succeeded",
    summary: "Cache a script and return its SHA-1",
    run: (c) => c.runners.scripts.load(c),
  },
];

export const SCRIPT_COMMANDS = defineCommands("scripting", [{
  name: "script",
  helpCategories: ["scripting"],
  summary: "Script cache commands",
  subcommands: SCRIPT_SUBCOMMANDS,
}]);
