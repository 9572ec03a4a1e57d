// XCLAIM, XAUTOCLAIM and XNACK, which change the owner of pending entries.
import { ANY_SEQ, readStreamId, StreamId } from "../../bytes/stream_id.ts";
import { fromWallMs } from "../../clock.ts";
import {
  type Consumer,
  DELIVERIES_MAX,
  type Group,
  NO_CONSUMER,
  type Pending,
} from "../../store/store.ts";
import { CHANGE, defineCommands, keyAt, nameRange } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";
import { argPosition } from "../strings/string_ranges.ts";
import { findOrAddConsumer } from "./consumers.ts";
import { acknowledge } from "./entry_deletion.ts";
import { replyEntry, replyId } from "../../keyspace/stream_entry.ts";
import { ROW_LOG_BYTES } from "../../keyspace/stream_access.ts";
import { consumerName, readId, readIds, readRangeBound } from "./stream_arguments.ts";
import * as errors from "./stream_errors.ts";
import { failReplyTooLarge, isReplyTooLarge } from "../context/reply_limit.ts";

/** XAUTOCLAIM's default COUNT. It examines up to ten pending entries per entry requested. */
const COUNT_DEFAULT = 100;
const ATTEMPTS_FACTOR = 10;
const COUNT_TOO_SMALL = "ERR COUNT must be > 0";

/**
 * Opens the stream for writing and returns the group that argument 2 names. Returns null after
 * replying with an error.
 */
function findGroup(c: CommandContext): Group | null {
  if (c.stream.findForWrite(1) < 0) return null;
  const group = c.stream.group(2);
  if (group === null) c.reply.error(errors.noGroup(c.argText(1), c.argText(2)));
  return group;
}

/** Parses `min-idle-time`, in ms. Returns −1 after replying with an error. */
function readMinIdle(c: CommandContext, command: string): number {
  const ms = argPosition(c, 4);
  if (ms === ms) return Math.max(0, ms);
  return c.fail(errors.badNumber("min-idle-time", command), -1);
}

/** Replies with the claimed entries, or with only their IDs. */
function replyClaimed(
  c: CommandContext,
  ids: readonly StreamId[],
  hasOnlyIds: boolean,
  mayRepeat = false,
): void {
  const { reply, stream: { stream } } = c;
  reply.array(ids.length);
  for (const id of ids) {
    if (mayRepeat && isReplyTooLarge(c)) return failReplyTooLarge(c);
    if (hasOnlyIds) replyId(reply, id);
    else if (stream.has(id)) replyEntry(reply, stream);
  }
}

interface ClaimOptions {
  readonly ids: readonly StreamId[];
  readonly isForced: boolean;
  readonly hasOnlyIds: boolean;
  readonly deliveredAtMs: number;
  /** RETRYCOUNT, or −1 to increment the delivery count. */
  readonly deliveries: number;
  readonly lastId: StreamId;
}

/** Parses XCLAIM's IDs and options. Returns null after replying with an error. */
function readClaim(c: CommandContext): ClaimOptions | null {
  const { reply, nowMs, argCount } = c, ids: StreamId[] = [], lastId = new StreamId();
  let isForced = false, hasOnlyIds = false, deliveredAtMs = nowMs, deliveries = -1, i = 5;
  for (; i < argCount; i++) {
    const id = new StreamId(), found = readStreamId(id, c.bytes, c.argStart(i), c.argEnd(i));
    if (found === 0 || found === ANY_SEQ) break;
    ids.push(id);
  }
  const number = (option: string) => {
    const value = argPosition(c, ++i);
    if (value !== value) reply.error(`ERR Invalid ${option} option argument for XCLAIM`);
    return value;
  };
  for (; i < argCount; i++) {
    const hasMore = i + 1 < argCount;
    if (c.argIs(i, "FORCE")) isForced = true;
    else if (c.argIs(i, "JUSTID")) hasOnlyIds = true;
    else if (c.argIs(i, "IDLE") && hasMore) {
      const ms = number("IDLE");
      if (ms !== ms) return null;
      deliveredAtMs = nowMs - ms;
    } else if (c.argIs(i, "TIME") && hasMore) {
      const ms = number("TIME");
      if (ms !== ms) return null;
      deliveredAtMs = fromWallMs(ms);
    } else if (c.argIs(i, "RETRYCOUNT") && hasMore) {
      deliveries = number("RETRYCOUNT");
      if (deliveries !== deliveries) return null;
    } else if (c.argIs(i, "LASTID") && hasMore) {
      if (!readId(c, ++i, lastId)) return null;
    } else return reply.error(errors.unknownClaimOption(c.argExcerpt(i))), null;
  }
  // As in Redis, an invalid time is not an error, because the client's clock may differ from ours.
  const latestMs = c.session.replayAtMs ? c.runners.clock.nowMs() : nowMs;
  if (deliveredAtMs < 0 || deliveredAtMs > latestMs) deliveredAtMs = latestMs;
  return { ids, isForced, hasOnlyIds, deliveredAtMs, deliveries, lastId };
}

/**
 * XCLAIM key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-time-milliseconds]
 * [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID lastid]
 */
function xclaim(c: CommandContext): void {
  const { stream: access } = c, { stream } = access, group = findGroup(c);
  if (group === null) return;
  const minIdleMs = readMinIdle(c, "XCLAIM"), options = minIdleMs < 0 ? null : readClaim(c);
  if (options === null || !hasLogSpace(c, options.ids.length)) return;
  const { ids, isForced, hasOnlyIds, deliveredAtMs, deliveries, lastId } = options;
  const pendingOf = (id: StreamId) => stream.groups.findPending(group.number, id);
  const mayClaim = (id: StreamId, pending = pendingOf(id)) =>
    stream.has(id) && (pending === null ? isForced : isIdle(c, pending, minIdleMs));
  const consumer = findOrAddConsumer(c, 1, group, 3, ids.some((id) => mayClaim(id)));
  if (consumer === null) return;
  if (lastId.compare(group.lastId) > 0) {
    stream.groups.put({ ...group, lastId });
    access.noteGroup({ ...group, lastId });
  }
  const claimed: StreamId[] = [];
  for (const id of ids) {
    const before = pendingOf(id);
    if (!mayClaim(id, before)) {
      if (!stream.has(id)) acknowledge(c, group, id);
      continue;
    }
    // A pending entry created by FORCE counts as already delivered once.
    const counted = (before?.deliveries ?? 1) + (hasOnlyIds ? 0 : 1);
    const count = deliveries >= 0 ? deliveries : counted;
    if (!claim(c, group, consumer, { id, deliveries: count, deliveredAtMs })) break;
    claimed.push(id);
  }
  access.end(1);
  replyClaimed(c, claimed, hasOnlyIds, true);
}

/** Whether the entry has been idle for `minIdleMs`. An entry released by XNACK always is. */
function isIdle({ nowMs }: CommandContext, pending: Pending, minIdleMs: number): boolean {
  return minIdleMs === 0 || pending.consumer === NO_CONSUMER ||
    nowMs - pending.deliveredAtMs >= minIdleMs;
}

/**
 * Reserves WAL space for `rows` rows. If this returns false, the handler must return without
 * replying, and will be retried.
 */
function hasLogSpace(c: CommandContext, rows: number): boolean {
  const names = c.argLength(2) + c.argLength(3);
  return c.hasLogSpace(names + ROW_LOG_BYTES * (rows + 2));
}

/** Assigns a pending entry to `consumer`. Returns false if memory is short. */
function claim(
  { stream: access }: CommandContext,
  group: Group,
  consumer: Consumer,
  { id, deliveries, deliveredAtMs }: Omit<Pending, "consumer">,
): boolean {
  const pending = { id, consumer: consumer.number, deliveries, deliveredAtMs };
  if (!access.stream.groups.putPending(group.number, pending)) return false;
  access.notePending(group, pending);
  return true;
}

/** XAUTOCLAIM key group consumer min-idle-time start [COUNT count] [JUSTID] */
function xautoclaim(c: CommandContext): void {
  const { stream: access, reply, nowMs, argCount } = c, { stream } = access;
  const minIdleMs = readMinIdle(c, "XAUTOCLAIM"), first = new StreamId();
  if (minIdleMs < 0 || !readRangeBound(c, 5, first, false)) return;
  let left = COUNT_DEFAULT, hasOnlyIds = false;
  for (let i = 6; i < argCount; i++) {
    if (c.argIs(i, "JUSTID")) hasOnlyIds = true;
    else if (c.argIs(i, "COUNT") && i + 1 < argCount) {
      left = c.argSafeInteger(++i);
      if (!(left > 0)) return reply.error(COUNT_TOO_SMALL);
    } else return reply.error(SYNTAX);
  }
  const group = findGroup(c);
  if (group === null) return;
  // Read one more than needed, whose ID is the next cursor.
  const countMax = left + 1;
  let candidates = stream.groups.pending(group.number, 0, { first, countMax });
  if (!hasLogSpace(c, Math.min(left, candidates.length))) return;
  const wanted: Pending[] = [], deleted: StreamId[] = [];
  let at = 0;
  for (
    let tries = left * ATTEMPTS_FACTOR;
    tries > 0 && left > 0 && at < candidates.length;
    tries--
  ) {
    if (at === countMax - 1) {
      candidates = stream.groups.pending(group.number, 0, { first: candidates[at].id, countMax });
      at = 0;
    }
    const pending = candidates[at++];
    if (!stream.has(pending.id)) deleted.push(pending.id);
    else if (isIdle(c, pending, minIdleMs)) wanted.push(pending);
    else continue;
    left--;
  }
  const consumer = findOrAddConsumer(c, 1, group, 3, wanted.length > 0);
  if (consumer === null) return;
  for (const id of deleted) acknowledge(c, group, id);
  const claimed: StreamId[] = [];
  let next = candidates[at]?.id ?? ZERO_ID;
  for (const { id, deliveries: before } of wanted) {
    const deliveries = before + (hasOnlyIds ? 0 : 1);
    if (!claim(c, group, consumer, { id, deliveries, deliveredAtMs: nowMs })) {
      next = id;
      break;
    }
    claimed.push(id);
  }
  access.end(1);
  reply.array(3);
  replyId(reply, next);
  replyClaimed(c, claimed, hasOnlyIds);
  replyClaimed(c, deleted, true);
}

const ZERO_ID = new StreamId();

/** The modes of XNACK, each with a function from the old delivery count to the new one. */
const RELEASE_MODES: readonly (readonly [word: string, count: (deliveries: number) => number])[] = [
  [
    "SILENT",
    (deliveries) => deliveries === DELIVERIES_MAX ? deliveries : Math.max(0, deliveries - 1),
  ],
  ["FAIL", (deliveries) => deliveries],
  ["FATAL", () => DELIVERIES_MAX],
];

/** XNACK key group SILENT | FAIL | FATAL IDS numids id [id ...] [RETRYCOUNT count] [FORCE] */
function xnack(c: CommandContext): void {
  const { stream: access, reply, nowMs, argCount } = c, { stream } = access, group = findGroup(c);
  if (group === null) return;
  const countOf = RELEASE_MODES.find(([word]) => c.argIs(3, word))?.[1];
  if (countOf === undefined) return reply.error("ERR mode must be SILENT, FAIL, or FATAL");
  let first = 0, count = 0, retries = -1, isForced = false;
  for (let i = 4; i < argCount; i++) {
    if (c.argIs(i, "IDS") && i + 1 < argCount) {
      count = argPosition(c, i + 1);
      first = i + 2;
      if (!(count > 0 && count < 2 ** 31)) {
        return reply.error("ERR numids must be a positive integer");
      }
      if (count > argCount - first) return reply.error("ERR number of IDs doesn't match numids");
      i = first + count - 1;
    } else if (c.argIs(i, "RETRYCOUNT") && i + 1 < argCount) {
      retries = argPosition(c, ++i);
      if (retries !== retries) return c.failNotInteger();
      if (retries < 0) return reply.error("ERR Invalid RETRYCOUNT value, must be >= 0");
    } else if (c.argIs(i, "FORCE")) isForced = true;
    else return reply.error(`ERR Unrecognized XNACK option '${c.argExcerpt(i)}'`);
  }
  if (first === 0) return reply.error("ERR syntax error, expected IDS keyword");
  const ids = readIds(c, first, first + count);
  if (ids === null || !hasLogSpace(c, ids.length)) return;
  let released = 0;
  for (const id of ids) {
    const before = stream.groups.findPending(group.number, id);
    if (before === null && !(isForced && stream.has(id))) continue;
    const deliveries = retries >= 0 ? retries : countOf(before?.deliveries ?? 0);
    const pending = { id, consumer: NO_CONSUMER, deliveries, deliveredAtMs: nowMs };
    // This can fail only with FORCE, because updating an existing pending entry needs no memory.
    if (!stream.groups.putPending(group.number, pending)) {
      if (released === 0) return void access.requestMemory(0);
      break;
    }
    access.notePending(group, pending);
    released++;
  }
  access.end(1);
  if (released > 0) c.runners.waits.note(c, 1);
  reply.integer(released);
}

export const CLAIM_COMMANDS = defineCommands("stream", [
  {
    name: "xautoclaim",
    syntax: "key group consumer min-idle-time start [COUNT=count:integer] [JUSTID]",
    keys: [keyAt(1, "RW delete")],
    names: [consumerName(nameRange(3))],
    kind: CHANGE,
    flags: ["fast", "slow"],
    since: "6.2.0",
    complexity: "O(1) if COUNT is small",
    tips: "nondeterministic_output",
    summary: "Transfer idle pending entries to a consumer",
    run: xautoclaim,
  },
  {
    name: "xclaim",
    syntax: "key group consumer min-idle-time id... [IDLE=ms:integer] " +
      "[TIME=unix-time-milliseconds:unix-time] [RETRYCOUNT=count:integer] [FORCE] [JUSTID] " +
      "[LASTID=id]",
    keys: [keyAt(1, "RW update")],
    names: [consumerName(nameRange(3))],
    kind: CHANGE,
    flags: ["fast"],
    complexity: "O(log N)",
    tips: "nondeterministic_output",
    summary: "Transfer the given pending entries to a consumer",
    run: xclaim,
  },
  {
    name: "xnack",
    syntax: "key group mode(SILENT | FAIL | FATAL) IDS=ids(numids:integer id...) " +
      "[RETRYCOUNT=count:integer] [FORCE]",
    keys: [keyAt(1, "RW update")],
    kind: CHANGE,
    flags: ["fast"],
    since: "8.8.0",
    complexity: "O(log N) for each entry",
    summary: "Release pending entries so that any consumer can claim them immediately",
    run: xnack,
  },
]);
