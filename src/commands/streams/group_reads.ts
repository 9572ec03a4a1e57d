// XREADGROUP: delivers each entry of a stream to one consumer of a group and marks it as pending.
// It also delivers a consumer's pending entries again, and with CLAIM those that other consumers
// have left idle.
import { StreamId } from "../../bytes/stream_id.ts";
import {
  type Consumer,
  type Group,
  NO_CONSUMER,
  type Pending,
  TYPE_STREAM,
} from "../../store/store.ts";
import { CHANGE_ALL, defineCommands, nameAfter, streamKeys } from "../define_command.ts";
import type { CommandContext, WaitedKey } from "../context/context.ts";
import { waitForKeys, waitKeyCount } from "../context/key_waits.ts";
import { toWallMs } from "../../clock.ts";
import { findOrAddConsumer, replyDeliveries } from "./consumers.ts";
import { replyEntry, replyFields, replyId } from "../../keyspace/stream_entry.ts";
import { ReadCounter } from "./read_counter.ts";
import {
  READ_OPTIONS,
  type ReadArguments,
  readArguments,
  replyStreamKey,
  replyStreams,
} from "./read_arguments.ts";
import { ROW_LOG_BYTES } from "../../keyspace/stream_access.ts";
import { consumerName, isCharacter, readId } from "./stream_arguments.ts";
import * as errors from "./stream_errors.ts";
import { failReplyTooLarge, isReplyTooLarge } from "../context/reply_limit.ts";
import { latin1 } from "../../bytes/latin1.ts";

const MAX_ID = new StreamId().setMax();
/** The argument indexes of the group and the idle time in the command that `wait()` builds. */
const GROUP_ARGUMENT = 2;
const IDLE_ARGUMENT = 5;
const encoder = new TextEncoder();

/** The planned read of one stream. */
interface StreamRead {
  readonly keyIndex: number;
  readonly group: Group;
  /**
   * The ID after which the consumer's pending entries are delivered again. It is null for `>`,
   * which reads new entries.
   */
  readonly seen: StreamId | null;
  /** With CLAIM: the idle entries, oldest first. */
  readonly idle: readonly Pending[];
  /** The IDs of the new entries to deliver. */
  readonly ids: StreamId[];
  /** An upper bound on the number of pending entries that are delivered again. */
  readonly repeatsMax: number;
}

function isServed({ seen, idle, ids }: StreamRead): boolean {
  return seen !== null || idle.length + ids.length > 0;
}

/** Opens the stream and returns the group. Returns null after replying with an error. */
function findGroup(c: CommandContext, keyIndex: number, groupIndex: number): Group | null {
  if (c.stream.findForWrite(keyIndex) < 0) return null;
  const group = c.stream.group(groupIndex);
  if (group === null) {
    c.reply.error(errors.noGroupToRead(c.argText(keyIndex), c.argText(groupIndex)));
  }
  return group;
}

/** Parses the IDs and plans the read of each stream. Returns null after replying with an error. */
function planReads(c: CommandContext, options: ReadArguments): StreamRead[] | null {
  const { firstKey, streams, groupIndex, countMax, claimIdleMs } = options, all: StreamRead[] = [];
  // If a key is repeated, its second read continues after the entries that the first read delivers.
  const lastIds = streams === 1 ? null : new Map<string, StreamId>();
  const claimedKeys = streams === 1 ? null : new Set<string>();
  let added = 0;
  for (let keyIndex = firstKey; keyIndex < firstKey + streams; keyIndex++) {
    const group = findGroup(c, keyIndex, groupIndex), at = keyIndex + streams;
    if (group === null) return null;
    if (isCharacter(c, at, "$") || isCharacter(c, at, "+")) {
      return c.fail(errors.meaninglessId(c.argText(at)), null);
    }
    if (isCharacter(c, at, ">")) {
      const key = streams === 1 ? "" : latin1(c.argBytes(keyIndex));
      const idle = claimIdleMs < 0 || claimedKeys?.has(key)
        ? []
        : idleEntries(c, group, claimIdleMs, countMax, true);
      const ids = newIds(c, lastIds?.get(key) ?? group.lastId, countMax - idle.length);
      if (ids.length > 0) lastIds?.set(key, ids.at(-1)!);
      if (idle.length > 0) claimedKeys?.add(key);
      added += ids.length + idle.length;
      all.push({ keyIndex, group, seen: null, idle, ids, repeatsMax: idle.length });
      continue;
    }
    const seen = new StreamId();
    if (!readId(c, at, seen)) return null;
    const { groups } = c.stream.stream, name = groupIndex + 1;
    const consumer = groups.findConsumer(group.number, c.bytes, c.argStart(name), c.argEnd(name));
    // Include `added`, because an earlier read of the same key in this command may add pending
    // entries.
    const pending = added + (consumer === null ? 0 : groups.pendingCount(consumer.number));
    all.push({ keyIndex, group, seen, idle: [], ids: [], repeatsMax: Math.min(countMax, pending) });
  }
  return all;
}

/**
 * Returns the pending entries that CLAIM takes: released ones first, then by delivery time. Deleted
 * entries are skipped.
 */
function idleEntries(
  { stream: { stream }, nowMs }: CommandContext,
  group: Group,
  minIdleMs: number,
  countMax: number,
  mayIndex = false,
): Pending[] {
  const untilMs = minIdleMs === 0 ? Infinity : nowMs - minIdleMs;
  return stream.groups.idle(group.number, untilMs, countMax, (id) => stream.has(id), mayIndex);
}

/** Returns the IDs of up to `countMax` entries after `lastId`. */
function newIds(
  { stream: { stream } }: CommandContext,
  lastId: StreamId,
  countMax: number,
): StreamId[] {
  const ids: StreamId[] = [], first = stream.readLastId(new StreamId());
  if (countMax === 0 || stream.length === 0 || lastId.compare(first) >= 0) return ids;
  first.copy(lastId).increment();
  for (
    let hasEntry = stream.seek(first);
    hasEntry && ids.length < countMax;
    hasEntry = stream.next()
  ) {
    ids.push(stream.id.clone());
  }
  return ids;
}

/**
 * XREADGROUP GROUP group consumer [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] [NOACK]
 * STREAMS key [key ...] id [id ...]
 */
function xreadgroup(c: CommandContext): void {
  const options = readArguments(c, "xreadgroup"),
    all = options === null ? null : planReads(c, options);
  if (options === null || all === null) return;
  const { groupIndex, noAck } = options;
  let logBytes = 0;
  for (const { keyIndex, ids, repeatsMax } of all) {
    const names = c.argLength(groupIndex) + c.argLength(groupIndex + 1) + c.argLength(keyIndex);
    logBytes += names + ROW_LOG_BYTES * (3 + repeatsMax + (noAck ? 0 : ids.length));
  }
  if (!c.hasLogSpace(logBytes)) return;
  let served = 0, hasChanged = false;
  for (const read of all) if (isServed(read)) served++;
  if (served > 0) replyStreams(c, served);
  for (const read of all) {
    const { keyIndex, seen, idle, ids } = read;
    if (seen !== null && isReplyTooLarge(c)) return failReplyTooLarge(c);
    let { group } = read;
    if (all.length > 1) {
      c.stream.findForWrite(keyIndex);
      // Reload the group, which has changed if the same key came earlier in this command.
      group = c.stream.group(groupIndex)!;
    }
    const isActive = idle.length > 0 || ids.length > 0 && !noAck;
    const consumer = findOrAddConsumer(c, keyIndex, group, groupIndex + 1, isActive);
    if (consumer === null) {
      // There is no memory for the consumer. Retry only if nothing has been delivered yet, because
      // entries that were delivered from earlier streams must reach the client.
      if (!hasChanged && isServed(read)) return;
      c.retry.clear();
    }
    if (isServed(read)) {
      replyStreamKey(c, keyIndex);
      if (consumer === null) c.reply.array(0);
      else if (seen !== null) replyPending(c, group, consumer, seen, options);
      else if (deliver(c, group, consumer, read, options) === 0 && !hasChanged) {
        c.stream.end(keyIndex);
        return void c.stream.requestMemory(0);
      }
      hasChanged = true;
    }
    c.stream.end(keyIndex);
  }
  if (served > 0) return;
  if (options.blockMs < 0) c.reply.nilArray();
  else wait(c, options);
}

/**
 * Delivers the idle and the new entries, and returns how many. If memory runs out, the rest is left
 * for the next call.
 */
function deliver(
  c: CommandContext,
  group: Group,
  consumer: Consumer,
  { idle, ids }: StreamRead,
  { noAck, claimIdleMs }: ReadArguments,
): number {
  const { stream: access, nowMs, reply } = c, { stream } = access;
  const markPending = (id: StreamId, deliveries: number): boolean => {
    const pending = { id, consumer: consumer.number, deliveries, deliveredAtMs: nowMs };
    if (!stream.groups.putPending(group.number, pending)) return false;
    access.notePending(group, pending);
    return true;
  };
  let claimed = 0, delivered = 0;
  while (claimed < idle.length && markPending(idle[claimed].id, idle[claimed].deliveries + 1)) {
    claimed++;
  }
  while (delivered < ids.length && (noAck || markPending(ids[delivered], 1))) delivered++;
  reply.array(claimed + delivered);
  for (let i = 0; i < claimed; i++) {
    const { id, consumer: owner, deliveries, deliveredAtMs } = idle[i];
    stream.has(id);
    // Redis counts a released entry's idle time from the Unix epoch.
    replyClaimed(c, owner === NO_CONSUMER ? toWallMs(nowMs) : nowMs - deliveredAtMs, deliveries);
  }
  if (delivered === 0) return claimed;
  const counter = new ReadCounter(stream, group);
  for (let i = 0; i < delivered; i++) counter.advance(ids[i]);
  const { number, name } = group;
  const changed = { number, name, lastId: ids[delivered - 1], entriesRead: counter.entriesRead };
  stream.groups.put(changed);
  access.noteGroup(changed);
  let hasEntry = stream.seek(ids[0]);
  for (let left = delivered; left > 0 && hasEntry; left--) {
    if (claimIdleMs < 0) replyEntry(reply, stream);
    else replyClaimed(c, 0, 0);
    if (left > 1) hasEntry = stream.next();
  }
  return claimed + delivered;
}

/**
 * Replies with the current entry in CLAIM's format, which adds the idle time and delivery count.
 */
function replyClaimed(
  { reply, stream: { stream } }: CommandContext,
  idleMs: number,
  deliveries: number,
): void {
  reply.array(4);
  replyId(reply, stream.id);
  replyFields(reply, stream);
  reply.integer(Math.max(0, Math.floor(idleMs)));
  replyDeliveries(reply, deliveries);
}

/** Replies with the consumer's pending entries after `seen`. A deleted entry has only its ID. */
function replyPending(
  c: CommandContext,
  group: Group,
  consumer: Consumer,
  seen: StreamId,
  { countMax }: ReadArguments,
): void {
  const { stream: access, nowMs } = c, { stream } = access, first = seen.clone();
  const isAny = first.increment();
  const found = isAny
    ? stream.groups.pending(group.number, consumer.number, { first, countMax })
    : [];
  c.reply.array(found.length);
  for (const pending of found) {
    if (!stream.has(pending.id)) {
      c.reply.array(2);
      replyId(c.reply, pending.id);
      c.reply.nilArray();
      continue;
    }
    replyEntry(c.reply, stream);
    const { id, deliveries } = pending;
    const again = {
      id,
      consumer: pending.consumer,
      deliveries: deliveries + 1,
      deliveredAtMs: nowMs,
    };
    stream.groups.putPending(group.number, again);
    access.notePending(group, again);
  }
}

function wait(c: CommandContext, options: ReadArguments): void {
  const { countMax, blockMs, claimIdleMs, noAck, groupIndex, firstKey, streams } = options;
  const keys: WaitedKey[] = [], encode = (word: string) => encoder.encode(word);
  const words = [
    encode("GROUP"),
    c.argBytes(groupIndex).slice(),
    c.argBytes(groupIndex + 1).slice(),
  ];
  // `hasEntries()` expects the idle time at a fixed argument index. Without CLAIM, `COUNT -1` fills
  // those two positions.
  words.push(encode(claimIdleMs < 0 ? "COUNT" : "CLAIM"), encode(String(claimIdleMs)));
  if (countMax !== Infinity) words.push(encode("COUNT"), encode(String(countMax)));
  if (noAck) words.push(encode("NOACK"));
  words.push(encode("STREAMS"));
  for (let index = firstKey; index < firstKey + waitKeyCount(c, streams); index++) {
    const args = [...words, c.argBytes(index).slice(), encode(">")];
    keys.push({ index, args, keyArgument: words.length + 1 });
  }
  const request = { timeoutMs: blockMs, type: TYPE_STREAM, keys, hasPairs: true };
  waitForKeys(c, { ...request, command: "xreadgroup", isPolled: claimIdleMs >= 0 });
}

/**
 * Whether to unblock a client: there are entries to deliver, or the group or stream was deleted.
 * The arguments are the ones that `wait()` built, with GROUP first and a single key.
 */
function hasEntries(c: CommandContext): boolean {
  const { argCount, stream: access } = c;
  // Check the type directly, because this function must not reply with WRONGTYPE.
  if (c.findForWrite(argCount - 2) === 0 || c.type !== TYPE_STREAM) return true;
  access.openFound();
  const group = access.group(GROUP_ARGUMENT);
  if (group === null) return true;
  const first = group.lastId.clone(), idleMs = c.argInteger(IDLE_ARGUMENT);
  if (first.increment() && access.stream.countRange(first, MAX_ID, 1) > 0) return true;
  return idleMs >= 0 && idleEntries(c, group, idleMs, 1).length > 0;
}

export const GROUP_READ_COMMANDS = defineCommands("stream", [
  {
    name: "xreadgroup",
    syntax: "GROUP=group_consumer(group consumer) [COUNT=count:integer] " +
      "[BLOCK=milliseconds:integer] [CLAIM=min-idle-time:integer] [NOACK] STREAMS=streams(key... id...)",
    keys: [streamKeys(4, READ_OPTIONS, "RO access")],
    names: [consumerName(nameAfter("GROUP", 1, { ...READ_OPTIONS, STREAMS: Infinity }))],
    kind: CHANGE_ALL,
    flags: ["blocking", "slow"],
    complexity: "O(N) for N entries that are returned; with CLAIM, also for N pending entries",
    summary: "Read or claim stream entries as a consumer of a group, optionally blocking",
    run: xreadgroup,
    hasReply: hasEntries,
    hasReplyArguments: [GROUP_ARGUMENT, IDLE_ARGUMENT],
  },
]);
