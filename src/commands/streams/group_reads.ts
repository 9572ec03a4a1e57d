// XREADGROUP: gives entries of streams to the consumers of a group, each to one of them, and notes them as pending; or gives a
// consumer again what is pending for it.
import { StreamId } from "../../bytes/stream_id.ts";
import { type Consumer, type Group, TYPE_STREAM } from "../../store/store.ts";
import {
  CHANGE_ALL,
  type Command,
  defineCommand,
  nameAfter,
  streamKeys,
} from "../define_command.ts";
import type { CommandContext, WaitedKey } from "../context/context.ts";
import { waitForKeys } from "../context/key_waits.ts";
import { isSameKey } from "../keys/key_moves.ts";
import { findOrAddConsumer } from "./consumers.ts";
import { replyEntry, replyId } from "../../keyspace/entry_content.ts";
import { ReadCounter } from "./read_counter.ts";
import {
  READ_OPTIONS,
  type ReadArguments,
  readArguments,
  replyStreamKey,
  replyStreams,
} from "./read_arguments.ts";
import { ROW_LOG_BYTES } from "../../keyspace/stream_access.ts";
import { consumerName, isSign, readId } from "./stream_arguments.ts";
import * as errors from "./stream_errors.ts";

const LAST = new StreamId().setMax();
const encoder = new TextEncoder();

/** Who runs the command in the name of a client that waits. */
const NO_CLIENT = 0;

/** What a consumer asks of one stream. */
interface Asked {
  readonly keyIndex: number;
  readonly group: Group;
  /** Behind this one it wants what is pending for it; null: what is new to the group. */
  readonly seen: StreamId | null;
  /** IDs of new entries. */
  readonly ids: StreamId[];
  /** The most pending entries that are delivered again. */
  readonly repeatsMax: number;
}

/** Looks the stream of a key up, and the group in it; null: the error is the reply. */
function findGroup(c: CommandContext, keyIndex: number, groupIndex: number): Group | null {
  const hasWaited = c.session.id === NO_CLIENT;
  if (hasWaited && (c.findForChange(keyIndex) === 0 || c.type !== TYPE_STREAM)) {
    c.reply.error(errors.STREAM_GONE);
    return null;
  }
  if (c.stream.findForChange(keyIndex) < 0) return null;
  const group = c.stream.group(groupIndex);
  if (group === null) {
    const names = [c.argText(keyIndex), c.argText(groupIndex)] as const;
    c.reply.error(hasWaited ? errors.GROUP_GONE : errors.noGroupToRead(...names));
  }
  return group;
}

/** Null: the error is the reply. */
function readAsked(c: CommandContext, given: ReadArguments): Asked[] | null {
  const { firstKey, streams, groupIndex, countMax } = given, all: Asked[] = [];
  for (let keyIndex = firstKey; keyIndex < firstKey + streams; keyIndex++) {
    const group = findGroup(c, keyIndex, groupIndex), at = keyIndex + streams;
    if (group === null) return null;
    if (isSign(c, at, "$")) {
      c.reply.error(errors.LAST_OF_GROUP);
      return null;
    }
    if (isSign(c, at, ">")) {
      const same = all.findLast((each) =>
        each.ids.length > 0 && isSameKey(c, each.keyIndex, keyIndex)
      );
      const lastId = same === undefined ? group.lastId : same.ids.at(-1)!;
      all.push({ keyIndex, group, seen: null, ids: newIds(c, lastId, countMax), repeatsMax: 0 });
      continue;
    }
    const seen = new StreamId();
    if (!readId(c, at, seen)) return null;
    const { groups } = c.stream.stream, name = groupIndex + 1;
    const consumer = groups.findConsumer(group.number, c.bytes, c.argStart(name), c.argEnd(name));
    // The same key may come earlier in this command, and add pending entries.
    const added = all.reduce((sum, { ids }) => sum + ids.length, 0);
    const pending = added + (consumer === null ? 0 : groups.pendingCount(consumer.number));
    all.push({ keyIndex, group, seen, ids: [], repeatsMax: Math.min(countMax, pending) });
  }
  return all;
}

/** IDs of the first entries behind the last one that the group was given. */
function newIds(
  { stream: { stream } }: CommandContext,
  lastId: StreamId,
  countMax: number,
): StreamId[] {
  const ids: StreamId[] = [], first = lastId.clone();
  if (stream.length === 0 || !first.increment()) return ids;
  for (let is = stream.seek(first); is && ids.length < countMax; is = stream.next()) {
    ids.push(stream.id.clone());
  }
  return ids;
}

/** XREADGROUP GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key [key ...] id [id ...] */
function xreadgroup(c: CommandContext): void {
  const given = readArguments(c, "xreadgroup"), all = given === null ? null : readAsked(c, given);
  if (given === null || all === null) return;
  const { groupIndex, isAcknowledged } = given;
  let logBytes = 0;
  for (const { keyIndex, ids, repeatsMax } of all) {
    const names = c.argLength(groupIndex) + c.argLength(groupIndex + 1) + c.argLength(keyIndex);
    logBytes += names + ROW_LOG_BYTES * (3 + repeatsMax + (isAcknowledged ? 0 : ids.length));
  }
  if (!c.hasLogSpace(logBytes)) return;
  const isServed = ({ seen, ids }: Asked) => seen !== null || ids.length > 0;
  const served = all.filter(isServed).length;
  let hasChanged = false;
  if (served > 0) replyStreams(c, served);
  // As with Redis 7.0, a new consumer is made with the first reply it gets.
  for (const { keyIndex, group: found, seen, ids } of all.filter(isServed)) {
    let group = found;
    if (all.length > 1) {
      c.stream.findForChange(keyIndex);
      // The same key may have come before.
      group = c.stream.group(groupIndex)!;
    }
    const consumer = findOrAddConsumer(c, keyIndex, group, groupIndex + 1);
    if (consumer === null) {
      // What was given to the client of the streams before has to reach it.
      if (!hasChanged) return;
      c.retry.clear();
    }
    replyStreamKey(c, keyIndex);
    if (consumer === null) c.reply.array(0);
    else if (seen !== null) replyPending(c, group, consumer, seen, given);
    else if (!replyNew(c, group, consumer, ids, isAcknowledged) && !hasChanged) {
      c.stream.wantMemory(0);
      return;
    }
    c.stream.end(keyIndex);
    hasChanged = true;
  }
  if (served > 0) return;
  if (given.blockMs < 0) c.reply.nilArray();
  else wait(c, given);
}

/** Notes new entries as pending, and replies with them; false: there is no memory for any, and the reply is an empty array. */
function replyNew(
  c: CommandContext,
  group: Group,
  consumer: Consumer,
  ids: readonly StreamId[],
  isAcknowledged: boolean,
): boolean {
  const { stream: access, nowMs } = c,
    { stream } = access,
    counter = new ReadCounter(stream, group);
  let given = 0;
  for (const id of ids) {
    const pending = { id, consumer: consumer.number, deliveries: 1, deliveredAtMs: nowMs };
    if (!isAcknowledged) {
      // Where memory ends, the rest is left for the next time.
      if (!stream.groups.putPending(group.number, pending)) break;
      access.notePending(group, pending);
    }
    counter.pass(id);
    given++;
  }
  c.reply.array(given);
  if (given === 0) return false;
  const changed = { ...group, lastId: ids[given - 1], entriesRead: counter.entriesRead };
  stream.groups.put(changed);
  access.noteGroup(changed);
  let isThere = stream.seek(ids[0]);
  for (let left = given; left > 0 && isThere; left--) {
    replyEntry(c.reply, stream);
    if (left > 1) isThere = stream.next();
  }
  return true;
}

/** Replies with what is pending for a consumer behind an ID. Of an entry that was removed there is only the ID. */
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
    const again = { ...pending, deliveries: pending.deliveries + 1, deliveredAtMs: nowMs };
    stream.groups.putPending(group.number, again);
    access.notePending(group, again);
  }
}

function wait(c: CommandContext, given: ReadArguments): void {
  const { countMax, blockMs, isAcknowledged, groupIndex, firstKey, streams } = given;
  const keys: WaitedKey[] = [], encode = (word: string) => encoder.encode(word);
  const words = [
    encode("GROUP"),
    c.argBytes(groupIndex).slice(),
    c.argBytes(groupIndex + 1).slice(),
  ];
  if (countMax !== Infinity) words.push(encode("COUNT"), encode(String(countMax)));
  if (isAcknowledged) words.push(encode("NOACK"));
  words.push(encode("STREAMS"));
  for (let index = firstKey; index < firstKey + streams; index++) {
    const args = [...words, c.argBytes(index).slice(), encode(">")];
    keys.push({ index, args, keyArgument: words.length + 1 });
  }
  const request = { timeoutMs: blockMs, type: TYPE_STREAM, keys, hasPairs: true };
  waitForKeys(c, { ...request, command: "xreadgroup" });
}

/** Of a client that waits, which has GROUP first and one key: there is something new, or the group or the stream has gone. */
function hasEntries(c: CommandContext): boolean {
  const { argCount, stream: access } = c;
  // Nothing may be replied here.
  if (c.findForChange(argCount - 2) === 0 || c.type !== TYPE_STREAM) return true;
  access.openFound();
  const group = access.group(2), first = group?.lastId.clone();
  return first === undefined || first.increment() && access.stream.countRange(first, LAST, 1) > 0;
}

export const GROUP_READ_COMMANDS: readonly Command[] = [
  defineCommand({
    name: "xreadgroup",
    syntax: "GROUP=group_consumer(group consumer) [COUNT=count:integer] " +
      "[BLOCK=milliseconds:integer] [NOACK] STREAMS=streams(key... id...)",
    arity: -7,
    keys: [streamKeys(4, READ_OPTIONS, "RO access")],
    names: [consumerName(nameAfter("GROUP", 1, { ...READ_OPTIONS, STREAMS: Infinity }))],
    kind: CHANGE_ALL,
    flags: ["blocking", "slow"],
    group: "stream",
    since: "5.0.0",
    complexity: "O(N) for N entries that are returned",
    example: "GROUP 1 1 BLOCK 1000 STREAMS <stream> <stream> > >",
    summary: "Get entries of streams as a consumer of a group, or wait for some",
    run: xreadgroup,
    hasReply: hasEntries,
    // The group.
    hasReplyArgument: 2,
  }),
];
