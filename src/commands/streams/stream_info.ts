// XINFO STREAM, XINFO GROUPS and XINFO CONSUMERS.
import { StreamId } from "../../bytes/stream_id.ts";
import { toWallMs } from "../../clock.ts";
import {
  type Consumer,
  type Group,
  NEVER_ACTIVE,
  NO_CONSUMER,
  UNKNOWN_READ,
} from "../../store/store.ts";
import { type CommandRow, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { NO_SUCH_KEY, wrongSubcommand } from "../../protocol/error_replies.ts";
import { argPosition } from "../strings/string_ranges.ts";
import { replyEntry, replyId } from "../../keyspace/stream_entry.ts";
import { replyDeliveries } from "./consumers.ts";
import { effectiveState, liveCounts } from "./deduplication.ts";
import { consumerNames } from "./pending_commands.ts";
import { ReadCounter } from "./read_counter.ts";
import * as errors from "./stream_errors.ts";
import { replyEntries } from "./stream_ranges.ts";

const KEY_ARGUMENT = 2;
const ZERO_ID = new StreamId();
const MAX_ID = new StreamId().setMax();
const COUNT_DEFAULT = 10;
/** The number of entries per radix tree node in Redis. */
const NODE_ENTRIES = 100;

/**
 * Opens the stream under the lock. Returns false after replying with an error, or if the handler
 * will be retried.
 */
function findStream(c: CommandContext): boolean {
  if (!c.mayIterate(Infinity)) return false;
  const found = c.stream.find(KEY_ARGUMENT);
  if (found === 0) c.reply.error(NO_SUCH_KEY);
  return found > 0;
}

/** XINFO STREAM key [FULL [COUNT count]] */
function info(c: CommandContext): void {
  const { reply, argCount } = c, isFull = argCount > 3;
  let countMax = COUNT_DEFAULT;
  if (!findStream(c)) return;
  if (isFull) {
    const isValid = c.argIs(3, "FULL") && (argCount === 4 || argCount === 6 && c.argIs(4, "COUNT"));
    if (!isValid) return reply.error(wrongSubcommand("XINFO", c.argText(1)));
    if (argCount === 6) countMax = argPosition(c, 5);
    if (countMax !== countMax) return c.failNotInteger();
    if (countMax < 0) countMax = COUNT_DEFAULT;
    else if (countMax === 0) countMax = Infinity;
  }
  reply.map(isFull ? 15 : 16);
  replyCommonFields(c);
  if (isFull) replyFull(c, countMax);
  else replyGroupsAndEndEntries(c);
}

function replyCommonFields(c: CommandContext): void {
  const { reply, stream: { stream } } = c;
  const id = new StreamId(), { length } = stream, nodes = Math.ceil(length / NODE_ENTRIES);
  const number = (name: string, value: number) => {
    reply.bulkText(name);
    reply.integer(value);
  };
  const idField = (name: string, value: StreamId) => {
    reply.bulkText(name);
    replyId(reply, value);
  };
  number("length", length);
  // mayfly has no radix tree, so report the numbers that Redis would have for small entries.
  number("radix-tree-keys", nodes);
  number("radix-tree-nodes", nodes + 1);
  idField("last-generated-id", stream.readLastId(id));
  idField("max-deleted-entry-id", stream.readMaxDeletedId(id));
  number("entries-added", stream.entriesAdded);
  idField("recorded-first-entry-id", length > 0 && stream.seek(ZERO_ID) ? stream.id : ZERO_ID);
  const { durationS, recordsMax, added, duplicates } = effectiveState(c), live = liveCounts(c);
  number("idmp-duration", durationS);
  number("idmp-maxsize", recordsMax);
  number("pids-tracked", live.producers);
  number("iids-tracked", live.records);
  number("iids-added", added);
  number("iids-duplicates", duplicates);
}

function replyGroupsAndEndEntries({ reply, stream: { stream } }: CommandContext): void {
  reply.bulkText("groups");
  reply.integer(stream.groups.count);
  reply.bulkText("first-entry");
  if (stream.length > 0 && stream.seek(ZERO_ID)) replyEntry(reply, stream);
  else reply.nil();
  reply.bulkText("last-entry");
  if (stream.length > 0 && stream.seekLast(MAX_ID)) replyEntry(reply, stream);
  else reply.nil();
}

function replyFull(c: CommandContext, countMax: number): void {
  const { reply, stream: { stream } } = c, groups = stream.groups.all();
  reply.bulkText("entries");
  replyEntries(c, stream, ZERO_ID, Math.min(countMax, stream.length));
  reply.bulkText("groups");
  reply.array(groups.length);
  for (const group of groups) {
    reply.map(8);
    replyName(c, group);
    replyProgress(c, group);
    reply.bulkText("pel-count");
    reply.integer(stream.groups.pendingCount(group.number));
    reply.bulkText("nacked-count");
    reply.integer(
      stream.groups.consumers(group.number).reduce(
        (left, { number }) => left - stream.groups.pendingCount(number),
        stream.groups.pendingCount(group.number),
      ),
    );
    replyPending(c, group, countMax);
    replyConsumers(c, group, countMax);
  }
}

function replyName({ reply }: CommandContext, { name }: Group | Consumer): void {
  reply.bulkText("name");
  reply.bulk(name, 0, name.length);
}

/** Writes the group's `last-delivered-id`, `entries-read` and `lag`. */
function replyProgress({ reply, stream: { stream } }: CommandContext, group: Group): void {
  const { lastId, entriesRead } = group;
  reply.bulkText("last-delivered-id");
  replyId(reply, lastId);
  reply.bulkText("entries-read");
  if (entriesRead === UNKNOWN_READ) reply.nil();
  else reply.integer(entriesRead);
  const { lag } = new ReadCounter(stream, group);
  reply.bulkText("lag");
  if (lag === null) reply.nil();
  else reply.integer(lag);
}

function replyPending(c: CommandContext, { number }: Group, countMax: number): void {
  const { reply, stream: { stream } } = c, nameOf = consumerNames(c, number);
  const found = stream.groups.pending(number, 0, { countMax });
  reply.bulkText("pending");
  reply.array(found.length);
  for (const pending of found) {
    const name = nameOf(pending);
    reply.array(4);
    replyId(reply, pending.id);
    reply.bulk(name, 0, name.length);
    reply.integer(pending.consumer === NO_CONSUMER ? 0 : toWallMs(pending.deliveredAtMs));
    replyDeliveries(reply, pending.deliveries);
  }
}

function replyConsumers(c: CommandContext, group: Group, countMax: number): void {
  const { reply, stream: { stream: { groups } } } = c, consumers = groups.consumers(group.number);
  reply.bulkText("consumers");
  reply.array(consumers.length);
  for (const consumer of consumers) {
    const { number, seenAtMs, activeAtMs } = consumer;
    const found = groups.pending(group.number, number, { countMax });
    reply.map(5);
    replyName(c, consumer);
    reply.bulkText("seen-time");
    reply.integer(toWallMs(seenAtMs));
    reply.bulkText("active-time");
    reply.integer(activeAtMs === NEVER_ACTIVE ? -1 : toWallMs(activeAtMs));
    reply.bulkText("pel-count");
    reply.integer(groups.pendingCount(number));
    reply.bulkText("pending");
    reply.array(found.length);
    for (const { id, deliveredAtMs, deliveries } of found) {
      reply.array(3);
      replyId(reply, id);
      reply.integer(toWallMs(deliveredAtMs));
      replyDeliveries(reply, deliveries);
    }
  }
}

/** XINFO GROUPS key */
function groupsInfo(c: CommandContext): void {
  if (!findStream(c)) return;
  const { reply, stream: { stream: { groups } } } = c, all = groups.all();
  reply.array(all.length);
  for (const group of all) {
    reply.map(6);
    replyName(c, group);
    reply.bulkText("consumers");
    reply.integer(groups.consumerCount(group.number));
    reply.bulkText("pending");
    reply.integer(groups.pendingCount(group.number));
    replyProgress(c, group);
  }
}

/** XINFO CONSUMERS key group */
function consumersInfo(c: CommandContext): void {
  if (!findStream(c)) return;
  const { reply, nowMs, stream: { stream: { groups } } } = c, group = c.stream.group(3);
  if (group === null) {
    return reply.error(errors.noGroupOfKey(c.argText(KEY_ARGUMENT), c.argText(3)));
  }
  const consumers = groups.consumers(group.number);
  reply.array(consumers.length);
  for (const consumer of consumers) {
    const { number, seenAtMs, activeAtMs } = consumer;
    reply.map(4);
    replyName(c, consumer);
    reply.bulkText("pending");
    reply.integer(groups.pendingCount(number));
    reply.bulkText("idle");
    reply.integer(Math.max(0, nowMs - seenAtMs));
    reply.bulkText("inactive");
    reply.integer(activeAtMs === NEVER_ACTIVE ? -1 : Math.max(0, nowMs - activeAtMs));
  }
}

const INSPECTS_STREAM = {
  keys: [keyAt(2, "RO access")],
  kind: READ,
  since: "5.0.0",
  complexity: "O(1)",
} as const;

const INFO_SUBCOMMANDS: readonly CommandRow[] = [
  {
    ...INSPECTS_STREAM,
    name: "xinfo|consumers",
    syntax: "key groupname",
    tips: "nondeterministic_output",
    summary: "List the consumers of a group",
    run: consumersInfo,
  },
  {
    ...INSPECTS_STREAM,
    name: "xinfo|groups",
    syntax: "key",
    summary: "List the consumer groups of a stream",
    run: groupsInfo,
  },
  {
    ...INSPECTS_STREAM,
    name: "xinfo|stream",
    syntax: "key [FULL=full([COUNT=count:integer])]",
    flags: ["slow"],
    summary: "Return information about a stream",
    run: info,
  },
];

export const INFO_COMMANDS = defineCommands("stream", [
  {
    name: "xinfo",
    helpCategories: ["stream"],
    since: "5.0.0",
    complexity: "Depends on subcommand.",
    summary: "Stream introspection commands",
    subcommands: INFO_SUBCOMMANDS,
  },
]);
