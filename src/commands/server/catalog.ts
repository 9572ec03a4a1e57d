// COMMAND and its subcommands, which describe the command table to client libraries.
import { globMatches, PATTERN_BYTES_MAX } from "../../bytes/glob.ts";
import type { CommandContext } from "../context/context.ts";
import {
  type Command,
  type CommandRow,
  defineCommands,
  findArguments,
  flagsOf,
  listedSubcommands,
} from "../define_command.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { writeDocs } from "./command_docs.ts";
import { listedKeySpecs, writeInfo, writeStatuses } from "./command_info.ts";
import type { CommandTable } from "../command_table.ts";
import { failReplyTooLarge, isReplyTooLarge } from "../context/reply_limit.ts";

const encoder = new TextEncoder();

/**
 * Caches of the encoded replies that describe all commands. Many clients request these replies when
 * they connect.
 */
const ALL_INFO: Uint8Array[] = [], ALL_NAMES: Uint8Array[] = [];
/** The same for each command that has been requested. */
const descriptions = new Map<Command, Record<"info" | "docs", Uint8Array[]>>();

function cachesOf(command: Command): Record<"info" | "docs", Uint8Array[]> {
  return descriptions.getOrInsertComputed(command, () => ({ info: [], docs: [] }));
}

function replyConstant(
  { reply }: CommandContext,
  cache: Uint8Array[],
  write: (reply: ReplyWriter) => void,
): void {
  if (reply.cachedReply === undefined) write(reply);
  else reply.cachedReply(cache, write);
}

function replyAll(c: CommandContext, { topLevel }: CommandTable): void {
  replyConstant(c, ALL_INFO, (reply) => {
    reply.array(topLevel.length);
    for (const command of topLevel) writeInfo(reply, command);
  });
}

function writeNames(reply: ReplyWriter, commands: readonly Command[]): void {
  reply.array(commands.length);
  for (const { name } of commands) reply.bulkText(name);
}

/** COMMAND LIST [FILTERBY MODULE name | ACLCAT category | PATTERN pattern] */
function list(c: CommandContext, table: CommandTable): void {
  const all = () => [...table.topLevel, ...table.topLevel.flatMap(listedSubcommands)];
  if (c.argCount === 2) return replyConstant(c, ALL_NAMES, (reply) => writeNames(reply, all()));
  if (c.argCount !== 5 || !c.argIs(2, "FILTERBY")) return c.reply.error(SYNTAX);
  let matching: Command[] = [];
  if (c.argIs(3, "ACLCAT")) {
    const category = c.argText(4).toLowerCase();
    matching = all().filter(({ categories }) => categories.some((each) => each === category));
  } else if (c.argIs(3, "PATTERN") && c.argLength(4) <= PATTERN_BYTES_MAX) {
    matching = all().filter(({ name }) => globMatches(c.argBytes(4), encoder.encode(name), true));
  } else if (!c.argIs(3, "MODULE")) return c.reply.error(SYNTAX);
  writeNames(c.reply, matching);
}

/** COMMAND GETKEYS command [arg ...], COMMAND GETKEYSANDFLAGS command [arg ...] */
function getKeys(c: CommandContext, table: CommandTable, withFlags: boolean): void {
  const { reply, batch } = c, first = c.first + 2, argCount = c.argCount - 2;
  const command = table.resolve(batch, first, argCount);
  if (command === null) return reply.error("ERR Invalid command specified");
  const specs = listedKeySpecs(command);
  if (specs.length === 0) return reply.error("ERR The command has no key arguments");
  if (!command.hasArity(argCount)) {
    return reply.error("ERR Invalid number of arguments specified for command");
  }
  const flags = specs.map((spec) => flagsOf(spec, { batch, first, argCount }).split(" "));
  const keys = findArguments(specs, batch, first, argCount);
  if (keys.count === 0 && !command.has("no_mandatory_keys")) {
    return reply.error("ERR Invalid arguments specified for command");
  }
  reply.array(keys.count);
  for (let i = 0; i < keys.count; i++) {
    const index = 2 + keys.positions[i];
    if (withFlags) reply.array(2);
    reply.bulk(c.bytes, c.argStart(index), c.argEnd(index));
    if (withFlags) writeStatuses(reply, flags[keys.specs[i]]);
  }
}

/** COMMAND INFO [name ...] */
function info(c: CommandContext, table: CommandTable): void {
  if (c.argCount === 2) return replyAll(c, table);
  c.reply.array(c.argCount - 2);
  for (const command of namedCommands(c, table)) {
    if (isReplyTooLarge(c)) return failReplyTooLarge(c);
    if (command === null) c.reply.nil();
    else replyConstant(c, cachesOf(command).info, (reply) => writeInfo(reply, command));
  }
}

/** COMMAND DOCS [name ...]. Unknown names are skipped, as in Redis. */
function docs(c: CommandContext, table: CommandTable): void {
  const named = namedCommands(c, table).filter((command) => command !== null);
  const commands = c.argCount === 2 ? table.topLevel : named;
  c.reply.map(commands.length);
  for (const command of commands) {
    if (isReplyTooLarge(c)) break;
    c.reply.bulkText(command.name);
    replyConstant(c, cachesOf(command).docs, (reply) => writeDocs(reply, command));
  }
  if (isReplyTooLarge(c)) failReplyTooLarge(c);
}

function namedCommands(c: CommandContext, table: CommandTable): (Command | null)[] {
  const commands: (Command | null)[] = [];
  for (let i = 2; i < c.argCount; i++) {
    const name = c.argText(i).toLowerCase();
    commands.push(name.endsWith("|help") ? null : table.find(name));
  }
  return commands;
}

const DESCRIBES_COMMANDS = {
  flags: ["loading", "stale", "slow"],
  categories: ["connection"],
  complexity: "O(N)",
} as const;

/**
 * Defines COMMAND. `table` is a function because the table is built later, and includes COMMAND.
 */
export function defineCatalog(table: () => CommandTable): Command[] {
  const subcommands: CommandRow[] = [
    {
      ...DESCRIBES_COMMANDS,
      name: "command|count",
      complexity: "O(1)",
      summary: "Return the number of commands",
      run: (c) => c.reply.integer(table().topLevel.length),
    },
    {
      ...DESCRIBES_COMMANDS,
      name: "command|getkeys",
      syntax: "command [arg...]",
      summary: "Return the keys of a command call",
      run: (c) => getKeys(c, table(), false),
    },
    {
      ...DESCRIBES_COMMANDS,
      name: "command|getkeysandflags",
      syntax: "command [arg...]",
      since: "7.0.0",
      summary: "Return the keys of a command call with their access flags",
      run: (c) => getKeys(c, table(), true),
    },
    {
      ...DESCRIBES_COMMANDS,
      name: "command|list",
      syntax: "[FILTERBY=filterby(MODULE=module-name | ACLCAT=category | PATTERN=pattern:pattern)]",
      since: "7.0.0",
      tips: "nondeterministic_output_order",
      summary: "Return the names of all commands",
      run: (c) => list(c, table()),
    },
    {
      ...DESCRIBES_COMMANDS,
      name: "command|info",
      syntax: "[command-name...]",
      tips: "nondeterministic_output_order",
      summary: "Return details about commands",
      run: (c) => info(c, table()),
    },
    {
      ...DESCRIBES_COMMANDS,
      name: "command|docs",
      syntax: "[command-name...]",
      since: "7.0.0",
      tips: "nondeterministic_output_order",
      summary: "Return the documentation of commands",
      run: (c) => docs(c, table()),
    },
  ];

  return defineCommands("server", [{
    ...DESCRIBES_COMMANDS,
    name: "command",
    arity: -1,
    helpCategories: ["connection"],
    since: "2.8.13",
    tips: "nondeterministic_output_order",
    summary: "Return details about all commands",
    run: (c) => replyAll(c, table()),
    subcommands,
  }]);
}
