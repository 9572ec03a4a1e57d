// XACK and XPENDING, for entries that were delivered to a consumer but not yet acknowledged.
import { argPosition } from "../strings/string_ranges.ts";
import { replyId } from "../../keyspace/stream_entry.ts";
import { StreamId } from "../../bytes/stream_id.ts";
import { type Group, NO_CONSUMER, type Pending } from "../../store/store.ts";
import { CHANGE, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";
import { replyDeliveries } from "./consumers.ts";
import { acknowledge } from "./entry_deletion.ts";
import { readIds, readRangeBound } from "./stream_arguments.ts";
import * as errors from "./stream_errors.ts";

const NO_NAME: Uint8Array = new Uint8Array(0);

/** XACK key group id [id ...] */
function xack(c: CommandContext): void {
  const { stream: access, reply } = c, found = access.findForWrite(1);
  if (found < 0) return;
  const group = access.group(2);
  if (group === null) return reply.integer(0);
  const ids = readIds(c, 3);
  if (ids === null) return;
  let acknowledged = 0;
  for (const id of ids) if (acknowledge(c, group, id)) acknowledged++;
  // As in Redis, this raises no event and does not trigger WATCH.
  if (acknowledged > 0) access.end(1);
  reply.integer(acknowledged);
}

interface PendingArguments {
  readonly first: StreamId;
  readonly last: StreamId;
  readonly countMax: number;
  readonly minIdleMs: number;
  /** The argument index of the consumer, or 0 for all consumers. */
  readonly consumerIndex: number;
}

/** Parses the extended form of XPENDING. Returns null after replying with an error. */
function readPendingArguments(c: CommandContext): PendingArguments | null {
  const { reply, argCount } = c, first = new StreamId(), last = new StreamId();
  const hasIdle = c.argIs(3, "IDLE"), start = hasIdle ? 5 : 3;
  let minIdleMs = 0;
  if (hasIdle) {
    minIdleMs = argPosition(c, 4);
    if (minIdleMs !== minIdleMs) return c.failNotInteger(), null;
    if (argCount < 8) return reply.error(SYNTAX), null;
  }
  const countMax = argPosition(c, start + 2);
  if (countMax !== countMax) return c.failNotInteger(), null;
  if (!readRangeBound(c, start, first, false) || !readRangeBound(c, start + 1, last, true)) {
    return null;
  }
  const consumerIndex = start + 3 < argCount ? start + 3 : 0;
  return { first, last, countMax: Math.max(0, countMax), minIdleMs, consumerIndex };
}

/** XPENDING key group [[IDLE min-idle-time] start end count [consumer]] */
function xpending(c: CommandContext): void {
  const { stream: access, reply, argCount } = c;
  if (argCount !== 3 && (argCount < 6 || argCount > 9)) return reply.error(SYNTAX);
  // Always take the lock, because names and counts are read from many parts of the stream.
  if (!c.mayIterate(Infinity)) return;
  const options = argCount === 3 ? null : readPendingArguments(c);
  if (options === null && argCount !== 3) return;
  if (access.find(1) < 0) return;
  const group = access.group(2);
  if (group === null) return reply.error(errors.noGroup(c.argText(1), c.argText(2)));
  if (options === null) replySummary(c, group);
  else replyPending(c, group, options);
}

function replySummary({ stream: { stream }, reply }: CommandContext, { number }: Group): void {
  const { groups } = stream, count = groups.pendingCount(number);
  reply.array(4);
  reply.integer(count);
  if (count === 0) {
    reply.nil();
    reply.nil();
    return reply.nilArray();
  }
  replyId(reply, groups.firstPending(number)!);
  replyId(reply, groups.lastPending(number)!);
  const consumers: { name: Uint8Array; pending: number }[] = [];
  for (const consumer of groups.consumers(number)) {
    const pending = groups.pendingCount(consumer.number);
    if (pending > 0) consumers.push({ name: consumer.name, pending });
  }
  reply.array(consumers.length);
  for (const { name, pending } of consumers) {
    reply.array(2);
    reply.bulk(name, 0, name.length);
    reply.bulkText(String(pending));
  }
}

function replyPending(c: CommandContext, { number }: Group, options: PendingArguments): void {
  const { reply, nowMs, stream: { stream: { groups } } } = c,
    { first, last, countMax, consumerIndex, minIdleMs } = options;
  let consumer = 0;
  if (consumerIndex > 0) {
    const start = c.argStart(consumerIndex), end = c.argEnd(consumerIndex);
    consumer = groups.findConsumer(number, c.bytes, start, end)?.number ?? 0;
    if (consumer === 0) return reply.array(0);
  }
  const untilMs = minIdleMs === 0 ? Infinity : nowMs - minIdleMs;
  const found = groups.pending(number, consumer, { first, last, countMax, untilMs });
  const names = consumerNames(c, number);
  reply.array(found.length);
  for (const pending of found) {
    const name = names(pending);
    reply.array(4);
    replyId(reply, pending.id);
    reply.bulk(name, 0, name.length);
    reply.integer(
      pending.consumer === NO_CONSUMER ? -1 : Math.max(0, nowMs - pending.deliveredAtMs),
    );
    replyDeliveries(reply, pending.deliveries);
  }
}

/** Returns a function that looks up, and caches, the name of a pending entry's consumer. */
export function consumerNames(
  { stream: { stream } }: CommandContext,
  group: number,
): (pending: Pending) => Uint8Array {
  const names = new Map<number, Uint8Array>();
  const lookUp = (consumer: number) => stream.groups.numberedConsumer(group, consumer)!.name;
  return ({ consumer }) =>
    consumer === NO_CONSUMER ? NO_NAME : names.getOrInsertComputed(consumer, lookUp);
}

export const PENDING_COMMANDS = defineCommands("stream", [
  {
    name: "xack",
    syntax: "key group id...",
    keys: [keyAt(1, "RW update")],
    kind: CHANGE,
    flags: ["fast", "small_effects"],
    complexity: "O(1)",
    summary: "Acknowledge pending entries",
    run: xack,
  },
  {
    name: "xpending",
    syntax: "key group [filters([IDLE=min-idle-time:integer]@6.2.0 start end count:integer " +
      "[consumer])]",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["slow"],
    complexity: "O(N) for N entries that are returned, or scanned with IDLE",
    tips: "nondeterministic_output",
    summary: "Return a group's pending entries",
    run: xpending,
  },
]);
