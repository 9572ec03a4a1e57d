// XGROUP: management of consumer groups and their consumers.
import { StreamId } from "../../bytes/stream_id.ts";
import { type Group, streamRows, UNKNOWN_READ } from "../../store/store.ts";
import { CHANGE, type CommandRow, defineCommands, keyAt, nameRange } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { wrongSubcommand } from "../../protocol/error_replies.ts";
import { argPosition } from "../strings/string_ranges.ts";
import { addConsumer } from "./consumers.ts";
import {
  consumerName,
  copyArgument,
  groupName,
  isCharacter,
  readId,
  readRangeBound,
} from "./stream_arguments.ts";
import * as errors from "./stream_errors.ts";

const KEY_ARGUMENT = 2;
const GROUP_ARGUMENT = 3;
const CONSUMER_ARGUMENT = 4;
const ID_ARGUMENT = 4;
/** The argument counts of XGROUP CREATE and XGROUP SETID when every option is given once. */
const CREATE_ARGUMENTS_MAX = 8, SETID_ARGUMENTS_MAX = 7;

interface GroupOptions {
  readonly createsStream: boolean;
  readonly entriesRead: number;
}

/** Parses the options after the ID. Returns null after replying with an error. */
function readOptions(c: CommandContext, subcommand: string): GroupOptions | null {
  const { reply, argCount } = c;
  let createsStream = false, entriesRead = UNKNOWN_READ;
  for (let i = ID_ARGUMENT + 1; i < argCount; i++) {
    if (subcommand === "CREATE" && c.argIs(i, "MKSTREAM")) createsStream = true;
    else if (c.argIs(i, "ENTRIESREAD") && i + 1 < argCount) {
      entriesRead = argPosition(c, ++i);
      if (entriesRead !== entriesRead) return c.failNotInteger(), null;
      if (entriesRead < 0 && entriesRead !== UNKNOWN_READ) {
        return reply.error(errors.READ_NEGATIVE), null;
      }
    } else return reply.error(wrongSubcommand("XGROUP", c.argText(1))), null;
  }
  return { createsStream, entriesRead };
}

/** Opens the stream, which must exist. Returns false after replying with an error. */
function findStream(c: CommandContext): boolean {
  const found = c.stream.findForWrite(KEY_ARGUMENT);
  if (found === 0) c.reply.error(errors.NO_KEY_FOR_GROUP);
  return found > 0;
}

/** Opens the stream and returns the group. Returns null after replying with an error. */
function findGroup(c: CommandContext): Group | null {
  if (!findStream(c)) return null;
  const group = c.stream.group(GROUP_ARGUMENT);
  if (group === null) {
    c.reply.error(errors.noGroupOfKey(c.argText(KEY_ARGUMENT), c.argText(GROUP_ARGUMENT)));
  }
  return group;
}

/** XGROUP CREATE key group id | $ [MKSTREAM] [ENTRIESREAD entries-read] */
function create(c: CommandContext): void {
  const options = readOptions(c, "CREATE"), { stream: access, reply } = c, { stream } = access;
  const found = options === null ? -1 : access.findForWrite(KEY_ARGUMENT), lastId = new StreamId();
  if (options === null || found < 0) return;
  if (found === 0 && !options.createsStream) return reply.error(errors.NO_KEY_FOR_GROUP);
  if (c.argCount > CREATE_ARGUMENTS_MAX) {
    return reply.error(wrongSubcommand("XGROUP", c.argText(1)));
  }
  if (isCharacter(c, ID_ARGUMENT, "$")) {
    if (found !== 0) stream.readLastId(lastId);
  } else if (!readId(c, ID_ARGUMENT, lastId)) return;
  if (access.group(GROUP_ARGUMENT) !== null) return reply.error(errors.BUSY_GROUP);
  if (found === 0 && !access.create(KEY_ARGUMENT)) return;
  const entriesRead = Math.min(options.entriesRead, stream.entriesAdded),
    name = copyArgument(c, GROUP_ARGUMENT);
  const group = { number: stream.takeNumber(), name, lastId, entriesRead };
  if (!stream.groups.put(group)) return void access.requestMemory(name.length);
  access.noteGroup(group);
  access.end(KEY_ARGUMENT);
  c.notify("xgroup-create", KEY_ARGUMENT);
  reply.ok();
}

/** XGROUP SETID key group id | $ [ENTRIESREAD entries-read] */
function setId(c: CommandContext): void {
  const options = readOptions(c, "SETID"), { stream: access, reply } = c, { stream } = access;
  const group = options === null ? null : findGroup(c), lastId = new StreamId();
  if (options === null || group === null) return;
  if (c.argCount > SETID_ARGUMENTS_MAX) return reply.error(wrongSubcommand("XGROUP", c.argText(1)));
  if (isCharacter(c, ID_ARGUMENT, "$")) stream.readLastId(lastId);
  else if (!readRangeBound(c, ID_ARGUMENT, lastId, false)) return;
  const entriesRead = Math.min(options.entriesRead, stream.entriesAdded);
  const changed = { number: group.number, name: group.name, lastId, entriesRead };
  stream.groups.put(changed);
  access.noteGroup(changed);
  access.end(KEY_ARGUMENT);
  c.notify("xgroup-setid", KEY_ARGUMENT);
  reply.ok();
}

/** XGROUP DESTROY key group */
function destroy(c: CommandContext): void {
  const { stream: access, reply } = c;
  if (!findStream(c)) return;
  const group = access.group(GROUP_ARGUMENT);
  if (group === null) return reply.integer(0);
  access.stream.groups.remove(group);
  access.noteRemoved(streamRows.groupName(group.number));
  access.end(KEY_ARGUMENT);
  c.notify("xgroup-destroy", KEY_ARGUMENT);
  reply.integer(1);
}

/** XGROUP CREATECONSUMER key group consumer */
function createConsumer(c: CommandContext): void {
  const { stream: access, reply } = c, group = findGroup(c);
  if (group === null) return;
  const start = c.argStart(CONSUMER_ARGUMENT),
    end = c.argEnd(CONSUMER_ARGUMENT),
    { groups } = access.stream;
  if (groups.findConsumer(group.number, c.bytes, start, end) !== null) return reply.integer(0);
  if (addConsumer(c, KEY_ARGUMENT, group, CONSUMER_ARGUMENT) === null) return;
  access.end(KEY_ARGUMENT);
  reply.integer(1);
}

/** XGROUP DELCONSUMER key group consumer */
function deleteConsumer(c: CommandContext): void {
  const { stream: access, reply } = c, group = findGroup(c);
  if (group === null) return;
  const start = c.argStart(CONSUMER_ARGUMENT),
    end = c.argEnd(CONSUMER_ARGUMENT),
    { groups } = access.stream;
  const consumer = groups.findConsumer(group.number, c.bytes, start, end);
  if (consumer === null) return reply.integer(0);
  const pending = groups.removeConsumer(group.number, consumer);
  access.noteRemoved(streamRows.consumerName(group.number, consumer.number));
  access.end(KEY_ARGUMENT);
  c.notify("xgroup-delconsumer", KEY_ARGUMENT);
  reply.integer(pending);
}

const GROUP_SUBCOMMANDS: readonly CommandRow[] = [
  {
    name: "xgroup|create",
    syntax: "key groupname id(id | '$'/new_id) [MKSTREAM] [ENTRIESREAD=entries_read:integer]",
    keys: [keyAt(2, "RW insert")],
    names: [groupName(nameRange(3))],
    kind: CHANGE,
    flags: ["denyoom"],
    complexity: "O(1)",
    summary: "Create a consumer group",
    run: create,
  },
  {
    name: "xgroup|createconsumer",
    syntax: "key groupname consumername",
    keys: [keyAt(2, "RW insert")],
    names: [consumerName(nameRange(4))],
    kind: CHANGE,
    flags: ["denyoom"],
    since: "6.2.0",
    complexity: "O(1)",
    summary: "Create a consumer in a group",
    run: createConsumer,
  },
  {
    name: "xgroup|delconsumer",
    syntax: "key groupname consumername",
    keys: [keyAt(2, "RW delete")],
    kind: CHANGE,
    flags: ["slow"],
    complexity: "O(1)",
    summary: "Delete a consumer and its pending entries",
    run: deleteConsumer,
  },
  {
    name: "xgroup|destroy",
    syntax: "key groupname",
    keys: [keyAt(2, "RW delete")],
    kind: CHANGE,
    flags: ["slow"],
    complexity: "O(N)",
    summary: "Delete a consumer group",
    run: destroy,
  },
  {
    name: "xgroup|setid",
    syntax: "key groupname id(id | '$'/new_id) [ENTRIESREAD=entries_read:integer]",
    keys: [keyAt(2, "RW update")],
    kind: CHANGE,
    complexity: "O(1)",
    summary: "Set a group's last delivered ID",
    run: setId,
  },
];

export const GROUP_COMMANDS = defineCommands("stream", [
  {
    name: "xgroup",
    helpCategories: ["stream"],
    complexity: "Depends on subcommand.",
    summary: "Consumer group commands",
    subcommands: GROUP_SUBCOMMANDS,
  },
]);
