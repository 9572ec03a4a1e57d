// XINFO STREAM, XINFO GROUPS and XINFO CONSUMERS.
import { StreamId } from "../../bytes/stream_id.ts";
import { toWallMs } from "../../clock.ts";
import { type Group, NEVER_ACTIVE, NO_CONSUMER, UNKNOWN_READ } from "../../store/store.ts";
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
import { type ReplyMap, writeValue } from "../context/reply_value.ts";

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
  writeValue(reply, { ...commonFields(c), ...isFull ? fullFields(c, countMax) : briefFields(c) });
}

function commonFields(c: CommandContext): ReplyMap {
  const { reply, stream: { stream } } = c;
  const id = new StreamId(), { length } = stream, nodes = Math.ceil(length / NODE_ENTRIES);
  const { durationS, recordsMax, added, duplicates } = effectiveState(c), live = liveCounts(c);
  return {
    length,
    // mayfly has no radix tree, so report the numbers that Redis would have for small entries.
    "radix-tree-keys": nodes,
    "radix-tree-nodes": nodes + 1,
    "last-generated-id": () => replyId(reply, stream.readLastId(id)),
    "max-deleted-entry-id": () => replyId(reply, stream.readMaxDeletedId(id)),
    "entries-added": stream.entriesAdded,
    "recorded-first-entry-id": () =>
      replyId(reply, length > 0 && stream.seek(ZERO_ID) ? stream.id : ZERO_ID),
    "idmp-duration": durationS,
    "idmp-maxsize": recordsMax,
    "pids-tracked": live.producers,
    "iids-tracked": live.records,
    "iids-added": added,
    "iids-duplicates": duplicates,
  };
}

function briefFields({ reply, stream: { stream } }: CommandContext): ReplyMap {
  const entryIf = (isFound: boolean) => isFound ? replyEntry(reply, stream) : reply.nil();
  return {
    groups: stream.groups.count,
    "first-entry": () => entryIf(stream.length > 0 && stream.seek(ZERO_ID)),
    "last-entry": () => entryIf(stream.length > 0 && stream.seekLast(MAX_ID)),
  };
}

function fullFields(c: CommandContext, countMax: number): ReplyMap {
  const { stream } = c.stream, { groups } = stream;
  return {
    entries: () => replyEntries(c, stream, ZERO_ID, Math.min(countMax, stream.length)),
    groups: groups.all().map((group) => ({
      name: group.name,
      ...progressFields(c, group),
      "pel-count": groups.pendingCount(group.number),
      "nacked-count": groups.consumers(group.number).reduce(
        (left, { number }) => left - groups.pendingCount(number),
        groups.pendingCount(group.number),
      ),
      pending: () => replyPending(c, group, countMax),
      consumers: () => replyConsumers(c, group, countMax),
    })),
  };
}

function progressFields({ reply, stream: { stream } }: CommandContext, group: Group): ReplyMap {
  return {
    "last-delivered-id": () => replyId(reply, group.lastId),
    "entries-read": group.entriesRead === UNKNOWN_READ ? null : group.entriesRead,
    lag: new ReadCounter(stream, group).lag,
  };
}

function replyPending(c: CommandContext, { number }: Group, countMax: number): void {
  const { reply, stream: { stream } } = c, nameOf = consumerNames(c, number);
  const found = stream.groups.pending(number, 0, { countMax });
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
  reply.array(consumers.length);
  for (const { name, number, seenAtMs, activeAtMs } of consumers) {
    writeValue(reply, {
      name,
      "seen-time": toWallMs(seenAtMs),
      "active-time": activeAtMs === NEVER_ACTIVE ? -1 : toWallMs(activeAtMs),
      "pel-count": groups.pendingCount(number),
      pending() {
        const found = groups.pending(group.number, number, { countMax });
        reply.array(found.length);
        for (const { id, deliveredAtMs, deliveries } of found) {
          reply.array(3);
          replyId(reply, id);
          reply.integer(toWallMs(deliveredAtMs));
          replyDeliveries(reply, deliveries);
        }
      },
    });
  }
}

/** XINFO GROUPS key */
function groupsInfo(c: CommandContext): void {
  if (!findStream(c)) return;
  const { groups } = c.stream.stream;
  const rows = groups.all().map((group) => ({
    name: group.name,
    consumers: groups.consumerCount(group.number),
    pending: groups.pendingCount(group.number),
    ...progressFields(c, group),
  }));
  writeValue(c.reply, rows);
}

/** XINFO CONSUMERS key group */
function consumersInfo(c: CommandContext): void {
  if (!findStream(c)) return;
  const { reply, nowMs, stream: { stream: { groups } } } = c, group = c.stream.group(3);
  if (group === null) {
    return reply.error(errors.noGroupOfKey(c.argText(KEY_ARGUMENT), c.argText(3)));
  }
  const rows = groups.consumers(group.number).map(({ name, number, seenAtMs, activeAtMs }) => ({
    name,
    pending: groups.pendingCount(number),
    idle: Math.max(0, nowMs - seenAtMs),
    inactive: activeAtMs === NEVER_ACTIVE ? -1 : Math.max(0, nowMs - activeAtMs),
  }));
  writeValue(reply, rows);
}

const INSPECTS_STREAM = {
  keys: [keyAt(2, "RO access")],
  kind: READ,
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
    complexity: "Depends on subcommand.",
    summary: "Stream introspection commands",
    subcommands: INFO_SUBCOMMANDS,
  },
]);
