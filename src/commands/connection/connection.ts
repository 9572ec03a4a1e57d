// Connection commands: PING, ECHO, QUIT, SELECT, AUTH, HELLO and RESET.
import * as errors from "../../protocol/error_replies.ts";
import { parseBigInteger } from "../../bytes/number_format.ts";
import { REPLY_ON } from "../../session.ts";
import { argumentsFrom, defineCommands, type Invocation, isWord } from "../define_command.ts";
import { isClientName } from "./client_line.ts";
import { NODE_PRIMARY } from "../../process/shared_cluster_state.ts";
import { ConsistencyChoice, defaultLevel } from "../cluster/consistency_choice.ts";
import type { CommandContext } from "../context/context.ts";
import { readDatabase, selectDatabase } from "../databases.ts";
import { DEFAULT_USER } from "../../acl/users.ts";
import { isNameTooLong } from "./client_name.ts";
import { writeValue } from "../context/reply_value.ts";

/** PING [message] */
function ping(c: CommandContext): void {
  if (c.argCount > 2) c.reply.error(errors.wrongArity("ping"));
  else if (c.session.subscriptions?.isRestricted) {
    // A RESP2 subscriber expects every reply in the shape of a message.
    c.reply.array(2);
    c.reply.bulkText("pong");
    if (c.argCount === 1) c.reply.bulkText("");
    else c.reply.bulk(c.bytes, c.argStart(1), c.argEnd(1));
  } else if (c.argCount === 1) c.reply.status("PONG");
  else c.reply.bulk(c.bytes, c.argStart(1), c.argEnd(1));
}

/** ECHO message */
function echo(c: CommandContext): void {
  c.reply.bulk(c.bytes, c.argStart(1), c.argEnd(1));
}

/** QUIT */
function quit(c: CommandContext): void {
  c.reply.ok();
  c.session.isClosing = true;
}

/** SELECT index */
function select(c: CommandContext): void {
  const number = readDatabase(c, 1);
  if (number < 0) return;
  selectDatabase(c.session, c.services.settings, number);
  c.reply.ok();
}

/** AUTH [username] password */
function auth(c: CommandContext): void {
  if (c.argCount > 3) c.reply.error(errors.SYNTAX);
  else if (c.argCount === 2 && !c.services.users.hasPassword) c.reply.error(errors.NO_PASSWORD_SET);
  else if (authenticate(c, c.argCount === 3 ? 1 : 0, c.argCount - 1)) c.reply.ok();
  else rejectPassword(c);
}

/**
 * Replies WRONGPASS after a delay, which throttles password guessing because it also delays the
 * client's next command.
 */
function rejectPassword(c: CommandContext): void {
  const waiting = c.services.wrongPassword();
  // Reply at once in a transaction, because EXEC cannot wait. Such a client is already
  // authenticated.
  if (c.isInTransaction) c.reply.error(errors.WRONG_PASSWORD);
  else c.park(waiting.then(() => (reply) => reply.error(errors.WRONG_PASSWORD)));
}

/**
 * Authenticates the session with the user and password at these argument indexes. A `userIndex` of
 * 0 means the default user. Returns false, and adds to the ACL log, on a wrong password.
 */
function authenticate(c: CommandContext, userIndex: number, passwordIndex: number): boolean {
  const user = userIndex === 0 ? DEFAULT_USER : c.argText(userIndex);
  const { services: { users, denials }, session } = c;
  if (!users.isPassword(user, c.argBytes(passwordIndex))) {
    denials.note(
      session,
      "auth",
      "toplevel",
      c.argText(0),
      userIndex === 0 ? user : c.argExcerpt(userIndex),
    );
    return false;
  }
  session.isAuthenticated = true;
  session.user = user;
  session.permissions = users.permissionsOf(user);
  return true;
}

/** HELLO [protover [AUTH username password] [SETNAME clientname]] */
function hello(c: CommandContext): void {
  if (c.argCount > 1) {
    const version = parseBigInteger(c.bytes, c.argStart(1), c.argEnd(1));
    if (version === null) {
      return c.reply.error("ERR Protocol version is not an integer or out of range");
    }
    if (version !== 2n && version !== 3n) return c.reply.error(errors.NO_PROTOCOL);
  }
  let userIndex = 0, nameIndex = 0;
  for (let i = 2; i < c.argCount; i++) {
    const more = c.argCount - 1 - i;
    if (c.argIs(i, "AUTH") && more >= 2) {
      userIndex = i + 1;
      i += 2;
    } else if (c.argIs(i, "SETNAME") && more >= 1) {
      nameIndex = ++i;
      if (isNameTooLong(c, i)) return;
      if (!isClientName(c.argBytes(i))) return c.reply.error(errors.BAD_CLIENT_NAME);
    } else return c.reply.error(`ERR Syntax error in HELLO option '${c.argExcerpt(i)}'`);
  }
  if (userIndex !== 0 && !authenticate(c, userIndex, userIndex + 1)) {
    return rejectPassword(c);
  }
  if (!c.session.isAuthenticated) return c.reply.error(errors.NOT_AUTHENTICATED_HELLO);
  if (nameIndex !== 0) c.session.name = c.argText(nameIndex);
  if (c.argCount > 1) useVersion(c, c.argIs(1, "3") ? 3 : 2);
  replyHello(c);
}

/** Switches the protocol version, starting with the reply to the current command. */
function useVersion(c: CommandContext, version: 2 | 3): void {
  c.session.protocolVersion = version;
  c.reply.useVersion(version);
  c.loudReply.useVersion(version);
}

function replyHello({ reply, session, services }: CommandContext): void {
  const { cluster } = services;
  writeValue(reply, {
    server: "redis",
    version: services.config.redisVersion,
    proto: session.protocolVersion,
    id: session.id,
    mode: cluster === null ? "standalone" : "cluster",
    role: cluster === null || cluster.role === NODE_PRIMARY ? "master" : "replica",
    modules: [],
  });
}

/** RESET. Restores the state of a new connection. */
function reset(c: CommandContext): void {
  const session = c.session;
  selectDatabase(session, c.services.settings, 0);
  session.name = "";
  useVersion(c, 2);
  session.replyMode = REPLY_ON;
  if (session.consistency instanceof ConsistencyChoice) {
    session.consistency.choose(defaultLevel(c.services.config), false);
  }
  session.isNoTouch = false;
  session.isNoEvict = false;
  c.services.settings.setReplay(session, 0);
  if (session.readsStrayKeys === true) session.readsStrayKeys = false;
  if (session.acceptsOldData === true) session.acceptsOldData = false;
  c.services.monitor.end(session);
  c.services.messages.end(session);
  c.runners.transactions.end(session);
  if (session.fieldsets) session.fieldsets = null;
  session.user = DEFAULT_USER;
  session.isAuthenticated = c.services.users.isOpen;
  session.permissions = c.services.users.permissionsOf(DEFAULT_USER);
  c.reply.status("RESET");
}

/** Returns the positions of the user name and password after each AUTH option of HELLO. */
function helloSecrets({ batch, first, argCount }: Invocation): number[] {
  const positions: number[] = [];
  for (let position = 2; position < argCount; position++) {
    if (isWord(batch, first + position, "AUTH")) positions.push(position + 1, position + 2);
  }
  return positions;
}

const ENDS_SESSION = {
  flags: [
    "noscript",
    "loading",
    "stale",
    "fast",
    "no_auth",
    "allow_busy",
    "while_subscribed",
    "not_queued",
  ],
  complexity: "O(1)",
} as const;

export const CONNECTION_COMMANDS = defineCommands("connection", [
  {
    name: "ping",
    syntax: "[message]",
    flags: ["fast", "while_subscribed", "no_keyspace"],
    complexity: "O(1)",
    tips: "request_policy:all_shards response_policy:all_succeeded",
    summary: "Ping the server",
    run: ping,
  },
  {
    name: "echo",
    syntax: "message",
    flags: ["loading", "stale", "fast", "no_keyspace"],
    complexity: "O(1)",
    summary: "Return the given message",
    run: echo,
  },
  {
    ...ENDS_SESSION,
    name: "quit",
    arity: -1,
    deprecated: ["7.2.0", "closing the connection"],
    summary: "Close the connection",
    run: quit,
  },
  {
    name: "select",
    syntax: "index:integer",
    flags: ["loading", "stale", "fast"],
    complexity: "O(1)",
    summary: "Select a database",
    run: select,
  },
  {
    name: "auth",
    syntax: "[username]@6.0.0 password",
    secrets: argumentsFrom(1),
    flags: ["noscript", "loading", "stale", "fast", "no_auth", "allow_busy"],
    complexity: "O(N)",
    summary: "Authenticate to the server",
    run: auth,
  },
  {
    name: "hello",
    syntax: "[arguments(protover:integer [AUTH=username_password(username password)] " +
      "[SETNAME=clientname])]",
    secrets: helloSecrets,
    flags: ["noscript", "loading", "stale", "fast", "no_auth", "allow_busy"],
    since: "6.0.0",
    complexity: "O(1)",
    summary: "Choose the protocol version, authenticate and name the connection",
    run: hello,
  },
  {
    ...ENDS_SESSION,
    name: "reset",
    since: "6.2.0",
    summary: "Reset the connection's state",
    run: reset,
  },
]);
