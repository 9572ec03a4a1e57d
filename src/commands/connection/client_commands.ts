// CLIENT and its subcommands. The clients of other workers are queried over the bus.
import type { TextBuffer } from "../../bytes/text_buffer.ts";
import { BAD_CLIENT_NAME, NO_SUCH_CLIENT } from "../../protocol/error_replies.ts";
import { type CommandRow, defineCommands } from "../define_command.ts";
import { CLIENT_MODE_COMMANDS } from "./client_modes.ts";
import { TRACKING_COMMANDS } from "./client_tracking.ts";
import {
  type ClientFilter,
  readClientFilter,
  requestedIds,
  VALKEY_FILTER_SYNTAX,
} from "./client_filter.ts";
import { isClientName, writeClientLine } from "./client_line.ts";
import type { ClientKillAnswer, ClientListAnswer, ClientRequest } from "./client_requests.ts";
import { noteLibrary } from "./glide_clients.ts";
import type { CommandContext } from "../context/context.ts";
import { isNameTooLong } from "./client_name.ts";
import { beginReport, replyReport } from "../context/report_reply.ts";
import { askWorkers } from "../context/worker_answers.ts";

export { registerClientAnswers } from "./client_requests.ts";

/** CLIENT ID */
function id(c: CommandContext): void {
  c.reply.integer(c.session.id);
}

/** CLIENT GETNAME */
function getName(c: CommandContext): void {
  if (c.session.name === "") c.reply.nil();
  else c.reply.bulkText(c.session.name);
}

/** CLIENT SETNAME name. An empty name removes the current one. */
function setName(c: CommandContext): void {
  if (isNameTooLong(c, 2)) return;
  if (!isClientName(c.argBytes(2))) return c.reply.error(BAD_CLIENT_NAME);
  c.session.name = c.argText(2);
  c.reply.ok();
}

/** CLIENT SETINFO LIB-NAME name | LIB-VER version */
function setInfo(c: CommandContext): void {
  const isName = c.argIs(2, "LIB-NAME");
  if (!isName && !c.argIs(2, "LIB-VER")) {
    return c.reply.error(`ERR Unrecognized option '${c.argExcerpt(2)}'`);
  }
  if (isNameTooLong(c, 3)) return;
  if (!isClientName(c.argBytes(3))) {
    const name = isName ? "lib-name" : "lib-ver";
    return c.reply.error(`ERR ${name} cannot contain spaces, newlines or special characters.`);
  }
  if (isName) c.session.libraryName = c.argText(3);
  else c.session.libraryVersion = c.argText(3);
  noteLibrary(c);
  c.reply.ok();
}

/** CLIENT INFO */
function info(c: CommandContext): void {
  const line = writeClientLine(beginReport(), c.session, c.nowMs, c.services.workerIndex);
  replyReport(c.reply, line.text("\n"));
}

/** CLIENT LIST [filter value ...] */
function list(c: CommandContext): void {
  const filter = readClientFilter(c, false);
  if (filter === null) return;
  // In a transaction this runs before EXEC has started, which `flushCounts()` does not allow.
  if (!c.session.transaction?.isOpen) c.runners.flushCounts();
  askWorkers<ClientListAnswer>(c, "client-list", clientRequest(c, filter), (reply, lists) => {
    replyReport(reply, listText(lists, requestedIds(filter)));
  });
}

/** Formats the reply of CLIENT LIST, in the order of `ids` or else by ascending ID. */
function listText(answers: readonly ClientListAnswer[], ids?: readonly number[]): TextBuffer {
  const all: { id: number; line: Uint8Array }[] = [], text = beginReport();
  for (const { bytes, lines } of answers) {
    for (const { id, start, end } of lines) all.push({ id, line: bytes.subarray(start, end) });
  }
  if (ids === undefined) {
    for (const { line } of all.sort((a, b) => a.id - b.id)) text.append(line);
  } else {
    const byId = new Map(all.map(({ id, line }) => [id, line]));
    for (const id of ids) if (byId.has(id)) text.append(byId.get(id)!);
  }
  return text;
}

/** CLIENT KILL address, CLIENT KILL filter value [filter value ...] */
function kill(c: CommandContext): void {
  const isOldForm = c.argCount === 3;
  const filter: ClientFilter | null = isOldForm
    ? [{ criterion: "ADDR", operand: c.argText(2), isNegated: false }]
    : readClientFilter(c, true);
  if (filter === null) return;
  const session = c.session;
  askWorkers<ClientKillAnswer>(c, "client-kill", clientRequest(c, filter), (reply, all) => {
    const count = all.reduce((total, each) => total + each.count, 0);
    if (!isOldForm) reply.integer(count);
    else if (count === 0) reply.error(NO_SUCH_CLIENT);
    else reply.ok();
    if (all.some((each) => each.includesCaller)) session.isClosing = true;
  });
}

/** CLIENT CAPA capability [capability ...]. As in Valkey, unknown ones are ignored. */
function capa(c: CommandContext): void {
  for (let i = 2; i < c.argCount; i++) if (c.argIs(i, "REDIRECT")) c.session.capabilities = "r";
  c.reply.ok();
}

function clientRequest(c: CommandContext, filter: ClientFilter): ClientRequest {
  return { filter, callerId: c.session.id, nowMs: c.nowMs };
}

const CLIENT_SUBCOMMANDS: readonly CommandRow[] = [
  {
    name: "client|id",
    flags: ["noscript", "loading", "stale", "while_paused"],
    since: "5.0.0",
    complexity: "O(1)",
    summary: "Return the connection's ID",
    run: id,
  },
  {
    name: "client|getname",
    flags: ["noscript", "loading", "stale", "while_paused"],
    since: "2.6.9",
    complexity: "O(1)",
    summary: "Return the connection's name",
    run: getName,
  },
  {
    name: "client|setname",
    syntax: "connection-name",
    flags: ["noscript", "loading", "stale", "while_paused"],
    since: "2.6.9",
    complexity: "O(1)",
    tips: "request_policy:all_nodes response_policy:all_succeeded",
    summary: "Set the connection's name",
    run: setName,
  },
  {
    name: "client|setinfo",
    syntax: "attr(LIB-NAME=libname | LIB-VER=libver)",
    flags: ["noscript", "loading", "stale", "while_paused"],
    since: "7.2.0",
    complexity: "O(1)",
    tips: "request_policy:all_nodes response_policy:all_succeeded",
    summary: "Set the client library's name or version",
    run: setInfo,
  },
  {
    name: "client|info",
    flags: ["noscript", "loading", "stale", "while_paused"],
    since: "6.2.0",
    complexity: "O(1)",
    tips: "nondeterministic_output",
    summary: "Return information about the connection",
    run: info,
  },
  {
    name: "client|list",
    syntax: "[TYPE=normal_master_replica_pubsub(NORMAL | MASTER | REPLICA | PUBSUB)]@5.0.0 " +
      "[ID=client-id:integer...]@6.2.0 [USER=username] [ADDR=addr] [LADDR=laddr] " +
      `[SKIPME=skipme(YES | NO)] [MAXAGE=maxage:integer] ${VALKEY_FILTER_SYNTAX.join(" ")}`,
    flags: ["admin", "noscript", "loading", "stale", "slow", "asks_workers", "while_paused"],
    complexity: "O(N)",
    tips: "nondeterministic_output",
    summary: "List the connections that match filters",
    run: list,
  },
  {
    name: "client|kill",
    syntax: "filter('ip:port'@-2.8.12 | new-format([ID=client-id:integer]@2.8.12 | " +
      "[TYPE=normal_master_slave_pubsub(NORMAL | MASTER@3.2.0 | PRIMARY | SLAVE | REPLICA@5.0.0 | " +
      "PUBSUB)]@2.8.12 | [USER=username] | [ADDR='ip:port'] | [LADDR='ip:port']@6.2.0 | " +
      `[SKIPME=skipme(YES | NO)] | [MAXAGE=maxage:integer]@7.4.0 | ${
        VALKEY_FILTER_SYNTAX.join(" | ")
      })...)`,
    arity: -3,
    flags: ["admin", "noscript", "loading", "stale", "slow", "asks_workers", "while_paused"],
    complexity: "O(N)",
    summary: "Close the connections that match filters",
    run: kill,
  },
  {
    name: "client|capa",
    syntax: "capability...",
    flags: ["noscript", "loading", "stale", "while_paused"],
    since: "8.0.0",
    complexity: "O(1)",
    summary: "Declare the client's capabilities",
    run: capa,
  },
  ...CLIENT_MODE_COMMANDS,
  ...TRACKING_COMMANDS,
];

export const CLIENT_COMMANDS = defineCommands("connection", [
  {
    name: "client",
    flags: ["while_paused"],
    helpCategories: ["connection"],
    since: "2.4.0",
    summary: "Connection commands",
    subcommands: CLIENT_SUBCOMMANDS,
  },
]);
