// SLOWLOG and its subcommands, which merge the slow logs of all workers.
import { type CommandRow, defineCommands } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { wrongSubcommand } from "../../protocol/error_replies.ts";
import {
  mergeSlowLogs,
  type SlowLogAnswer,
  type SlowLogQuestion,
} from "../../telemetry/slow_log.ts";
import { askWorkers } from "../context/worker_answers.ts";
import { writeValue } from "../context/reply_value.ts";

const DEFAULT_ENTRY_COUNT = 10;

/** SLOWLOG GET [count]. A count of -1 returns all entries. */
function get(c: CommandContext): void {
  if (c.argCount > 3) {
    return c.reply.error(wrongSubcommand("SLOWLOG", c.argText(1)));
  }
  const requestedCount = c.argCount === 3 ? c.argInteger(2) : DEFAULT_ENTRY_COUNT;
  if (!(requestedCount >= -1)) {
    return c.reply.error("ERR count should be greater than or equal to -1");
  }
  const entriesMax = c.services.settings.slowLogEntriesMax;
  const newest = requestedCount < 0 ? entriesMax : Math.min(requestedCount, entriesMax);
  queryWorkers(c, { newest, resets: false }, (reply, answers) => {
    const { entries } = mergeSlowLogs(answers, newest, entriesMax);
    reply.array(entries.length);
    for (const { number, atS, durationUs, args, address, clientName } of entries) {
      writeValue(reply, [number, atS, durationUs, args, address, clientName]);
    }
  });
}

/** SLOWLOG LEN */
function len(c: CommandContext): void {
  const entriesMax = c.services.settings.slowLogEntriesMax;
  queryWorkers(c, { newest: 0, resets: false }, (reply, answers) => {
    reply.integer(mergeSlowLogs(answers, 0, entriesMax).count);
  });
}

/** SLOWLOG RESET */
function reset(c: CommandContext): void {
  queryWorkers(c, { newest: 0, resets: true }, (reply) => reply.ok());
}

function queryWorkers(
  c: CommandContext,
  { newest, resets }: Omit<SlowLogQuestion, "before">,
  finish: (reply: ReplyWriter, answers: readonly SlowLogAnswer[]) => void,
): void {
  const before = c.services.metrics.nextSlowLogNumber;
  askWorkers<SlowLogAnswer>(c, "slow-log", { newest, resets, before }, (reply, answers) => {
    // EXEC asks before it runs its commands, so the answers lack what those have logged since.
    if (c.isInTransaction) {
      answers.push(c.services.slowLog.answer({ newest, resets, before: Infinity }, before));
    }
    finish(reply, answers);
  });
}

const SLOW_LOG_SUBCOMMANDS: readonly CommandRow[] = [
  {
    name: "slowlog|get",
    syntax: "[count:integer]",
    flags: ["admin", "loading", "stale", "slow", "asks_workers"],
    complexity: "O(N)",
    tips: "request_policy:all_nodes nondeterministic_output",
    summary: "Return the newest slow log entries",
    run: get,
  },
  {
    name: "slowlog|len",
    flags: ["admin", "loading", "stale", "slow", "asks_workers"],
    complexity: "O(1)",
    tips: "request_policy:all_nodes response_policy:agg_sum nondeterministic_output",
    summary: "Return the number of slow log entries",
    run: len,
  },
  {
    name: "slowlog|reset",
    flags: ["admin", "loading", "stale", "slow", "asks_workers"],
    complexity: "O(N)",
    tips: "request_policy:all_nodes response_policy:all_succeeded",
    summary: "Clear the slow log",
    run: reset,
  },
];

export const SLOW_LOG_COMMANDS = defineCommands("server", [
  {
    name: "slowlog",
    since: "2.2.12",
    summary: "Slow log commands",
    subcommands: SLOW_LOG_SUBCOMMANDS,
  },
]);
