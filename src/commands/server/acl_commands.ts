// ACL and its subcommands.
import { shortAscii } from "../../bytes/latin1.ts";
import { argumentsFrom, type CommandRow, defineCommands } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { NOT_AN_INTEGER, wrongArity, wrongSubcommand } from "../../protocol/error_replies.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { type DenialEntry, mergeEntries } from "../../acl/denial_log.ts";
import { denialMessage } from "../../acl/denial_text.ts";
import type { Selector } from "../../acl/selector.ts";
import { DEFAULT_USER } from "../../acl/users.ts";
import { ACL_RULES_BYTES_MAX } from "../../limits.ts";
import { askWorkers } from "../context/worker_answers.ts";
import { type ReplyMap, writeValue } from "../context/reply_value.ts";
import {
  copyingUsers,
  deletingUsers,
  replyAfterUsersChange,
  sendsToGroups,
  settingUser,
  userChangeRefusal,
} from "./user_changes.ts";

const DEFAULT_ENTRY_COUNT = 10;
const PASSWORD_BITS = 256;
const PASSWORD_BITS_MAX = 4096;
const NO_FILE =
  "ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users in the Redis configuration.";
const BAD_BITS =
  `ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to ${PASSWORD_BITS_MAX}`;

/**
 * Decodes the arguments from index `from` on. Returns null after replying with an error if one is
 * not valid UTF-8.
 */
function decodeArguments(c: CommandContext, from: number): string[] | null {
  const texts: string[] = [];
  for (let i = from; i < c.argCount; i++) {
    try {
      texts.push(
        shortAscii(c.bytes, c.argStart(i), c.argEnd(i)) ?? strictDecoder.decode(c.argBytes(i)),
      );
    } catch {
      return c.fail("ERR user names and ACL rules must be valid UTF-8", null);
    }
  }
  return texts;
}

/** Wraps a handler so that it runs only if its change can be replicated. */
function changingUsers(run: (c: CommandContext) => void): (c: CommandContext) => void {
  return (c) => {
    const refusal = userChangeRefusal(c);
    if (refusal === null) run(c);
    else c.reply.error(refusal);
  };
}

/** Whether acl-pubsub-default gives new users all channels. */
function hasChannels(c: CommandContext): boolean {
  return c.services.settings.newUsersHaveChannels !== 0;
}

/** ACL SETUSER username [rule [rule ...]] */
function setUser(c: CommandContext): void {
  let bytes = 0;
  for (let i = 2; i < c.argCount; i++) bytes += c.argLength(i) + 1;
  if (bytes > ACL_RULES_BYTES_MAX) {
    return c.reply.error(`ERR the ACL rules are longer than ${ACL_RULES_BYTES_MAX} bytes`);
  }
  const texts = decodeArguments(c, 2);
  if (texts === null) return;
  const [name, ...rules] = texts;
  const { users, cluster } = c.services;
  const problem = sendsToGroups(c) ? null : users.set(name, rules, hasChannels(c), cluster);
  if (problem !== null) c.reply.error(problem);
  else replyAfterUsersChange(c, settingUser(name, rules));
}

/** ACL DELUSER username [username ...] */
function deleteUsers(c: CommandContext): void {
  const names = decodeArguments(c, 2);
  if (names === null) return;
  if (names.includes(DEFAULT_USER)) {
    return c.reply.error("ERR The 'default' user cannot be removed");
  }
  const count = c.services.users.delete(names);
  if (typeof count === "string") return c.reply.error(count);
  replyAfterUsersChange(c, deletingUsers(names), (reply, countInGroup) => {
    reply.integer(Math.max(count, countInGroup));
  });
}

/** ACL GETUSER username */
function getUser(c: CommandContext): void {
  const { reply } = c, user = c.services.users.find(c.argText(2));
  if (user === undefined) return reply.nil();
  const { flags, passwords, selectors: [own, ...more] } = user;
  writeValue(reply, {
    flags: new Set(flags),
    passwords: [...passwords],
    ...selectorFields(own),
    selectors: more.map(selectorFields),
  });
}

function selectorFields(selector: Selector): ReplyMap {
  return { commands: selector.commandText, keys: selector.keyText, channels: selector.channelText };
}

/** ACL CAT [category] */
function categories(c: CommandContext): void {
  const names = c.services.users.names();
  if (c.argCount > 3) return c.reply.error(wrongSubcommand("ACL", c.argText(1)));
  if (c.argCount === 2) return writeValue(c.reply, names.commands.categories);
  const text = c.argText(2), commandNames = names.inCategory(text.toLowerCase());
  if (commandNames === null) c.reply.error(`ERR Unknown category '${text}'`);
  else writeValue(c.reply, commandNames);
}

/** ACL GENPASS [bits] */
function generatePassword(c: CommandContext): void {
  if (c.argCount > 3) return c.reply.error(wrongSubcommand("ACL", c.argText(1)));
  const bits = c.argCount === 3 ? c.argInteger(2) : PASSWORD_BITS;
  if (Number.isNaN(bits)) return c.reply.error(NOT_AN_INTEGER);
  if (bits <= 0 || bits > PASSWORD_BITS_MAX) return c.reply.error(BAD_BITS);
  const digits = Math.ceil(bits / 4), bytes = new Uint8Array(Math.ceil(digits / 2));
  c.reply.bulkText(crypto.getRandomValues(bytes).toHex().slice(0, digits));
}

/** ACL DRYRUN username command [argument ...] */
function dryRun(c: CommandContext): void {
  const { reply, services: { users }, batch } = c, name = c.argText(2), user = users.find(name);
  if (user === undefined) return reply.error(`ERR User '${name}' not found`);
  const argCount = c.argCount - 3,
    command = users.names().commands.resolve(batch, c.first + 3, argCount);
  if (command === null) return reply.error(`ERR Command '${c.argExcerpt(3)}' not found`);
  if (!command.hasArity(argCount)) return reply.error(wrongArity(command.name));
  const denial = users.permissionsOf(name)?.denial(command, batch, c.first + 3, argCount) ?? null;
  if (denial === null) reply.ok();
  else reply.bulkText(denialMessage(denial, name, true));
}

/** ACL LOG [count | RESET] */
function log(c: CommandContext): void {
  if (c.argCount > 3) return c.reply.error(wrongSubcommand("ACL", c.argText(1)));
  const resets = c.argCount === 3 && c.argIs(2, "RESET");
  const count = c.argCount === 2 || resets ? DEFAULT_ENTRY_COUNT : c.argInteger(2);
  if (Number.isNaN(count)) return c.reply.error(NOT_AN_INTEGER);
  const { denials } = c.services;
  askWorkers<readonly DenialEntry[]>(c, "denials", resets, (reply, answers) => {
    if (resets) return reply.ok();
    const entries = mergeEntries(answers.flat(), denials.entriesMax()).slice(0, Math.max(0, count));
    reply.array(entries.length);
    for (const entry of entries) writeEntry(reply, entry);
  });
}

function writeEntry(reply: ReplyWriter, entry: DenialEntry): void {
  writeValue(reply, {
    count: entry.count,
    reason: entry.reason,
    context: entry.context,
    object: entry.object,
    username: entry.userName,
    "age-seconds": () => reply.double(Math.max(0, Date.now() - entry.atMs) / 1000),
    "client-info": entry.client,
    "entry-id": entry.id,
    "timestamp-created": entry.createdAtMs,
    "timestamp-last-updated": entry.atMs,
  });
}

/** ACL LOAD */
function load(c: CommandContext): void {
  const { userFile, users } = c.services;
  if (userFile === null) return c.reply.error(NO_FILE);
  const read = userFile.read();
  if ("error" in read) return c.reply.error(`ERR ${read.error}`);
  const problem = users.load(read.ok, hasChannels(c));
  if (problem !== null) c.reply.error(problem);
  else replyAfterUsersChange(c, copyingUsers(users, read.ok));
}

/** ACL SAVE */
function save(c: CommandContext): void {
  const { userFile, users } = c.services;
  if (userFile === null) return c.reply.error(NO_FILE);
  const problem = userFile.write(users.text);
  if (problem === null) c.reply.ok();
  else c.reply.error(`ERR There was an error trying to save the ACLs: ${problem}`);
}

const ACL_SUBCOMMANDS: readonly CommandRow[] = [
  {
    name: "acl|cat",
    syntax: "[categoryname]",
    flags: ["noscript", "loading", "stale"],
    complexity: "O(1) since the categories and commands are a fixed set.",
    summary: "List the ACL categories, or the commands in one",
    run: categories,
  },
  {
    name: "acl|deluser",
    syntax: "username...",
    flags: ["admin", "noscript", "loading", "stale", "slow", "asks_workers"],
    complexity: "O(1) amortized time considering the typical user.",
    tips: "request_policy:all_nodes response_policy:all_succeeded",
    summary: "Delete users and close their connections",
    run: changingUsers(deleteUsers),
  },
  {
    name: "acl|dryrun",
    syntax: "username command [arg...]",
    // The tested command may contain secrets too.
    secrets: argumentsFrom(4),
    flags: ["admin", "noscript", "loading", "stale"],
    since: "7.0.0",
    complexity: "O(1).",
    summary: "Check whether a user may run a command",
    run: dryRun,
  },
  {
    name: "acl|genpass",
    syntax: "[bits:integer]",
    flags: ["noscript", "loading", "stale"],
    complexity: "O(1)",
    summary: "Generate a random password",
    run: generatePassword,
  },
  {
    name: "acl|getuser",
    syntax: "username",
    flags: ["admin", "noscript", "loading", "stale"],
    complexity:
      "O(N). Where N is the number of password, command and pattern rules that the user has.",
    summary: "Return the rules of a user",
    run: getUser,
  },
  {
    name: "acl|list",
    flags: ["admin", "noscript", "loading", "stale"],
    complexity: "O(N). Where N is the number of configured users.",
    summary: "Return all users in the format of an ACL file",
    run: ({ reply, services }) => writeValue(reply, services.users.all.map(({ line }) => line)),
  },
  {
    name: "acl|load",
    flags: ["admin", "noscript", "loading", "stale", "slow", "asks_workers"],
    complexity: "O(N). Where N is the number of configured users.",
    summary: "Reload the ACL file",
    run: changingUsers(load),
  },
  {
    name: "acl|log",
    syntax: "[operation(count:integer | RESET)]",
    flags: ["admin", "noscript", "loading", "stale", "slow", "asks_workers"],
    complexity: "O(N) with N being the number of entries shown.",
    summary: "Return or clear the log of denied commands and logins",
    run: log,
  },
  {
    name: "acl|save",
    flags: ["admin", "noscript", "loading", "stale", "slow"],
    complexity: "O(N). Where N is the number of configured users.",
    tips: "request_policy:all_nodes response_policy:all_succeeded",
    summary: "Write the users to the ACL file",
    run: save,
  },
  {
    name: "acl|setuser",
    syntax: "username [rule...]",
    secrets: argumentsFrom(2),
    flags: ["admin", "noscript", "loading", "stale", "slow", "asks_workers"],
    complexity: "O(N). Where N is the number of rules provided.",
    tips: "request_policy:all_nodes response_policy:all_succeeded",
    summary: "Create or modify a user",
    run: changingUsers(setUser),
  },
  {
    name: "acl|users",
    flags: ["admin", "noscript", "loading", "stale"],
    complexity: "O(N). Where N is the number of configured users.",
    summary: "Return the names of all users",
    run: ({ reply, services }) => writeValue(reply, services.users.all.map(({ name }) => name)),
  },
  {
    name: "acl|whoami",
    flags: ["noscript", "loading", "stale"],
    complexity: "O(1)",
    summary: "Return the connection's user",
    run: (c) => c.reply.bulkText(c.session.user),
  },
];

export const ACL_COMMANDS = defineCommands("server", [{
  name: "acl",
  since: "6.0.0",
  complexity: "Depends on subcommand.",
  summary: "Access control commands",
  subcommands: ACL_SUBCOMMANDS,
}]);

const strictDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
