// MULTI, EXEC, DISCARD, WATCH and UNWATCH. `engine/transactions/` queues and runs the commands.
import * as errors from "../../protocol/error_replies.ts";
import { WATCHED_KEYS_MAX } from "../../limits.ts";
import { defineCommands, keyRange } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";

/** MULTI */
function multi(c: CommandContext): void {
  if (c.session.transaction?.isOpen) return c.reply.error(errors.NESTED_MULTI);
  c.runners.transactions.open(c);
  c.reply.ok();
}

/** EXEC */
function exec(c: CommandContext): void {
  if (!c.session.transaction?.isOpen) return c.reply.error(errors.EXEC_WITHOUT_MULTI);
  c.runners.transactions.run(c);
}

/** DISCARD */
function discard(c: CommandContext): void {
  if (!c.session.transaction?.isOpen) return c.reply.error(errors.DISCARD_WITHOUT_MULTI);
  c.runners.transactions.end(c.session);
  c.reply.ok();
}

/** WATCH key [key ...] */
function watch(c: CommandContext): void {
  const { transaction } = c.session;
  if (transaction?.isOpen) return c.reply.error(errors.WATCH_INSIDE_MULTI);
  if ((transaction?.watchCount ?? 0) + c.argCount - 1 > WATCHED_KEYS_MAX) {
    return c.reply.error(errors.WATCHED_TOO_MANY);
  }
  if (c.runners.transactions.watch(c)) c.reply.ok();
  else c.reply.error(errors.WATCHES_FULL);
}

/** UNWATCH */
function unwatch(c: CommandContext): void {
  c.runners.transactions.unwatch(c.session);
  c.reply.ok();
}

export const TRANSACTION_COMMANDS = defineCommands("transactions", [
  {
    name: "multi",
    flags: ["noscript", "loading", "stale", "fast", "allow_busy", "not_queued"],
    complexity: "O(1)",
    summary: "Start a transaction",
    run: multi,
  },
  {
    name: "exec",
    flags: ["noscript", "loading", "stale", "skip_slowlog", "slow", "not_queued", "no_forward"],
    complexity: "Depends on commands in the transaction",
    summary: "Run the queued commands atomically",
    run: exec,
  },
  {
    name: "discard",
    flags: ["noscript", "loading", "stale", "fast", "allow_busy", "not_queued"],
    since: "2.0.0",
    complexity: "O(N), when N is the number of queued commands",
    summary: "Discard the queued commands",
    run: discard,
  },
  {
    name: "watch",
    syntax: "key...",
    keys: [keyRange(1, -1, "RO")],
    flags: ["noscript", "loading", "stale", "fast", "allow_busy", "not_queued", "no_forward"],
    since: "2.2.0",
    complexity: "O(1) for every key.",
    summary: "Abort the next transaction if any of these keys changes",
    run: watch,
  },
  {
    name: "unwatch",
    flags: ["noscript", "loading", "stale", "fast", "allow_busy"],
    since: "2.2.0",
    complexity: "O(1)",
    summary: "Stop watching all keys",
    run: unwatch,
  },
]);
