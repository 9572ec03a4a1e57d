// CLIENT subcommands that change how clients are served: REPLY, PAUSE, UNPAUSE, NO-EVICT, NO-TOUCH,
// CONSISTENCY, UNBLOCK and REPLAY.
import { NO_SUCH_LEVEL, SYNTAX, wrongSubcommand } from "../../protocol/error_replies.ts";
import { fromWallMs } from "../../clock.ts";
import { REPLY_OFF, REPLY_ON, REPLY_SKIP } from "../../session.ts";
import { NOT_NOTED } from "../../store/store.ts";
import { type CommandRow, OWN_SINCE } from "../define_command.ts";
import { choiceOf, levelNamed } from "../cluster/consistency_choice.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { askWorkers } from "../context/worker_answers.ts";

/** CLIENT REPLY ON | OFF | SKIP. Only ON gets a reply. */
function reply(c: CommandContext): void {
  if (c.argIs(2, "ON")) {
    c.session.replyMode = REPLY_ON;
    c.loudReply.ok();
  } else if (c.argIs(2, "OFF")) c.session.replyMode = REPLY_OFF;
  // SKIP has no effect while replies are off.
  else if (!c.argIs(2, "SKIP")) c.reply.error(SYNTAX);
  else if (c.session.replyMode === REPLY_ON) c.session.replyMode = REPLY_SKIP;
}

/** CLIENT PAUSE timeout [WRITE | ALL] */
function pause(c: CommandContext): void {
  const onlyWrites = c.argCount === 4 && c.argIs(3, "WRITE");
  if (c.argCount > 4 || (c.argCount === 4 && !onlyWrites && !c.argIs(3, "ALL"))) {
    return c.reply.error(
      c.argCount > 4 ? SYNTAX : "ERR CLIENT PAUSE mode must be WRITE or ALL",
    );
  }
  const timeoutMs = c.argInteger(2);
  if (timeoutMs !== timeoutMs) {
    return c.reply.error("ERR timeout is not an integer or out of range");
  }
  if (timeoutMs < 0) return c.reply.error("ERR timeout is negative");
  const { settings, bus } = c.services;
  // PAUSE WRITE replaces a running PAUSE ALL. That matches Redis, which would run this command only
  // after the PAUSE ALL had ended. Inside a transaction, the PAUSE ALL stays in force.
  const keepsPauseAll = c.isInTransaction && settings.pauseOfAllEndsAtMs > c.nowMs;
  settings.pause(c.nowMs + timeoutMs, onlyWrites && !keepsPauseAll);
  c.runners.announceSettings();
  if (c.isInTransaction) return c.reply.ok();
  // Wait for every worker to answer. Workers answer only between batches, so no write is still
  // running when the client gets its reply.
  const ok = (): Finish => (reply) => reply.ok();
  c.park(bus.ask("client-pause", null).then(ok, ok));
}

/** CLIENT UNPAUSE */
function unpause(c: CommandContext): void {
  c.services.settings.unpause();
  c.runners.announceSettings();
  c.reply.ok();
}

/** CLIENT NO-EVICT ON | OFF, CLIENT NO-TOUCH ON | OFF */
function toggle(set: (c: CommandContext, isOn: boolean) => void): (c: CommandContext) => void {
  return (c) => {
    const isOn = c.argIs(2, "ON");
    if (!isOn && !c.argIs(2, "OFF")) return c.reply.error(SYNTAX);
    set(c, isOn);
    c.reply.ok();
  };
}

/**
 * The payload of the bus request `client-unblock`. Each worker answers whether it unblocked the
 * client.
 */
export interface UnblockRequest {
  readonly id: number;
  readonly isError: boolean;
}

/** CLIENT UNBLOCK client-id [TIMEOUT | ERROR] */
function unblock(c: CommandContext): void {
  if (c.argCount > 4) return c.reply.error(wrongSubcommand("CLIENT", c.argText(1)));
  if (c.argCount === 4 && !c.argIs(3, "TIMEOUT") && !c.argIs(3, "ERROR")) {
    return c.reply.error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  }
  const id = c.argInteger(2);
  if (id !== id) return c.failNotInteger();
  const question: UnblockRequest = { id, isError: c.argCount === 4 && c.argIs(3, "ERROR") };
  askWorkers<boolean>(c, "client-unblock", question, (reply, answers) => {
    reply.integer(answers.includes(true) ? 1 : 0);
  });
}

/** CLIENT CONSISTENCY [NEXT] ONE | QUORUM | ALL | STRONG */
function consistency(c: CommandContext): void {
  const isForNext = c.argCount === 4 && c.argIs(2, "NEXT");
  if (c.argCount > 4 || c.argCount === 4 && !isForNext) return c.reply.error(SYNTAX);
  const level = levelNamed(c.argText(c.argCount - 1));
  if (level === null) return c.reply.error(NO_SUCH_LEVEL);
  // The level has no effect on a standalone server, where only the fsync policy delays replies.
  if (c.services.cluster !== null) choiceOf(c).choose(level, isForNext);
  c.reply.ok();
}

/**
 * CLIENT REPLAY ON [unix-time-milliseconds] | OFF
 *
 * For a client that applies another server's log some time after it was written. A key must not
 * expire before the commands that found it alive on that server have been applied.
 */
function replay(c: CommandContext): void {
  const isOn = c.argIs(2, "ON");
  if (!isOn && !c.argIs(2, "OFF") || c.argCount > (isOn ? 4 : 3)) return c.reply.error(SYNTAX);
  const wallMs = c.argCount === 4 ? c.argInteger(3) : Infinity;
  if (!(wallMs > 0)) return c.failNotInteger();
  if (c.services.cluster !== null) return c.reply.error("ERR a cluster node cannot replay a log");
  const atMs = isOn ? Math.max(1, fromWallMs(wallMs)) : 0;
  c.services.settings.setReplay(c.session, atMs);
  c.nowMs = Math.min(c.runners.clock.nowMs(), atMs || Infinity);
  c.reply.ok();
}

export const CLIENT_MODE_COMMANDS: readonly CommandRow[] = [
  {
    name: "client|replay",
    syntax: "enabled(ON | OFF) [unix-time-milliseconds:unix-time]",
    flags: ["admin", "noscript", "loading", "stale", "while_paused"],
    unlistedFlags: ["no_multi"],
    since: OWN_SINCE,
    complexity: "O(1)",
    summary:
      "Apply Redis's log as of a past time, with background expiry off; used by mayfly import",
    run: replay,
  },
  {
    name: "client|reply",
    syntax: "on_off_skip(ON | OFF | SKIP)",
    flags: ["noscript", "loading", "stale", "while_paused"],
    unlistedFlags: ["no_multi"],
    since: "3.2.0",
    complexity: "O(1)",
    summary: "Turn replies on or off, or skip the next one",
    run: reply,
  },
  {
    name: "client|pause",
    syntax: "timeout:integer [mode(WRITE | ALL)]@6.2.0",
    flags: ["admin", "noscript", "loading", "stale", "while_paused"],
    since: "3.0.0",
    complexity: "O(1)",
    summary: "Suspend all commands, or only writes, for a time",
    run: pause,
  },
  {
    name: "client|unpause",
    flags: ["admin", "noscript", "loading", "stale", "while_paused"],
    since: "6.2.0",
    complexity: "O(N)",
    summary: "End a CLIENT PAUSE",
    run: unpause,
  },
  {
    name: "client|no-evict",
    syntax: "enabled(ON | OFF)",
    flags: ["admin", "noscript", "loading", "stale", "while_paused"],
    since: "7.0.0",
    complexity: "O(1)",
    summary: "Exempt the connection from client eviction",
    run: toggle((c, isOn) => c.session.isNoEvict = isOn),
  },
  {
    name: "client|no-touch",
    syntax: "enabled(ON | OFF)",
    flags: ["noscript", "loading", "stale", "while_paused"],
    since: "7.2.0",
    complexity: "O(1)",
    summary: "Choose whether the connection's reads count as key accesses",
    run: toggle((c, isOn) => {
      c.session.isNoTouch = isOn;
      c.readClock = isOn ? NOT_NOTED : c.accessClock; // for the rest of the batch
    }),
  },
  {
    name: "client|consistency",
    syntax: "[NEXT] level(ONE | QUORUM | ALL | STRONG)",
    flags: ["noscript", "loading", "stale", "while_paused"],
    unlistedFlags: ["no_multi"],
    since: OWN_SINCE,
    complexity: "O(1)",
    summary: "Set the consistency level of the connection or its next command",
    run: consistency,
  },
  {
    name: "client|unblock",
    syntax: "client-id:integer [timeout_error(TIMEOUT | ERROR)]",
    flags: ["admin", "noscript", "loading", "stale", "slow", "asks_workers", "while_paused"],
    since: "5.0.0",
    complexity: "O(log N)",
    summary: "Unblock a client with a timeout or an error",
    run: unblock,
  },
];
