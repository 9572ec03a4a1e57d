// Deduplication for idempotent producers: XADD IDMP and IDMPAUTO, XCFGSET and XIDMPRECORD.
//
// A stream keeps a record of each recent message, which maps its producer ID and idempotent ID to
// its entry's ID. A record's age follows from the timestamp in that ID. Expired records are
// ignored, and later writes delete them.
import { sha256Hex } from "../../bytes/digest.ts";
import { latin1 } from "../../bytes/latin1.ts";
import { StreamId } from "../../bytes/stream_id.ts";
import { toWallMs } from "../../clock.ts";
import { ROW_LOG_BYTES } from "../../keyspace/stream_access.ts";
import { NO_SUCH_KEY, SYNTAX } from "../../protocol/error_replies.ts";
import type { StreamProducers } from "../../rdb/stream.ts";
import {
  DEDUP_NAME_BYTES_MAX,
  type DedupRecord,
  type DedupState,
  streamRows,
} from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { CHANGE, defineCommands, keyAt } from "../define_command.ts";
import { argPosition } from "../strings/string_ranges.ts";
import { copyArgument, readId } from "./stream_arguments.ts";

/** The most expired records deleted when one is added. It exceeds 1 so that a backlog shrinks. */
const EXPIRED_PER_ADD_MAX = 8;
/**
 * With at most this many deduplication records, XINFO checks each one for expiry. Its count is then
 * exact even if XIDMPRECORD has added old IDs out of order.
 */
const SCANNED_RECORDS_MAX = 100;
const NAME_TOO_LONG =
  `ERR producer ID and idempotent ID may have at most ${DEDUP_NAME_BYTES_MAX} bytes`;
const OPTIONS = [
  { word: "IDMP-DURATION", field: "durationS", max: 86_400, unit: "seconds" },
  { word: "IDMP-MAXSIZE", field: "recordsMax", max: 10_000, unit: "entries" },
] as const;

/** Identifies a message: the producer ID and the idempotent ID. */
export type MessageName = Pick<DedupRecord, "producer" | "message">;

/** Returns the open stream's deduplication state, with the server's defaults for unset options. */
export function effectiveState(
  { stream: { stream }, services: { settings } }: CommandContext,
  state: DedupState = stream.dedup.state,
): DedupState {
  return {
    durationS: state.durationS || settings.dedupDurationS,
    recordsMax: state.recordsMax || settings.dedupRecordsMax,
    added: state.added,
    duplicates: state.duplicates,
  };
}

function isLive({ nowMs }: CommandContext, id: StreamId, durationS: number): boolean {
  return id.msHigh * 2 ** 32 + id.msLow > toWallMs(nowMs) - durationS * 1000;
}

/** Returns the number of unexpired records, and of their producers. */
export function liveCounts(c: CommandContext): { records: number; producers: number } {
  const { durationS, added } = effectiveState(c);
  if (added === 0) return { records: 0, producers: 0 };
  if (added > SCANNED_RECORDS_MAX) {
    return c.stream.stream.dedup.countLive((record) => isLive(c, record.id, durationS));
  }
  const live = liveRecords(c);
  return {
    records: live.length,
    producers: new Set(live.map((each) => latin1(each.producer))).size,
  };
}

function liveRecords(c: CommandContext): DedupRecord[] {
  const { durationS } = effectiveState(c);
  return c.stream.stream.dedup.oldest(Infinity, (id) => isLive(c, id, durationS));
}

/**
 * Parses the producer ID at argument `index`, and the idempotent ID after it. If `firstField` is
 * given, that ID is instead a digest of the fields that does not depend on their order. Returns
 * null after replying with an error.
 */
export function readMessageName(
  c: CommandContext,
  index: number,
  firstField = 0,
): MessageName | null {
  const longest = Math.max(c.argLength(index), firstField === 0 ? c.argLength(index + 1) : 0);
  if (longest > DEDUP_NAME_BYTES_MAX) return c.reply.error(NAME_TOO_LONG), null;
  const producer = copyArgument(c, index);
  if (firstField === 0) return { producer, message: copyArgument(c, index + 1) };
  const pairs: string[] = [];
  for (let i = firstField; i < c.argCount; i += 2) {
    pairs.push(sha256Hex(c.argBytes(i).slice()) + sha256Hex(c.argBytes(i + 1).slice()));
  }
  const digest = sha256Hex(new TextEncoder().encode(pairs.sort().join("")));
  return { producer, message: Uint8Array.fromHex(digest.slice(0, 32)) };
}

/** Returns the unexpired record of a message in the open stream, or null. */
export function findMessage(
  c: CommandContext,
  { producer, message }: MessageName,
): DedupRecord | null {
  const record = c.stream.stream.dedup.find(producer, message);
  return record !== null && isLive(c, record.id, effectiveState(c).durationS) ? record : null;
}

/** An upper bound on the WAL bytes of `recordMessage()`. */
export function recordLogBytes({ producer, message }: MessageName): number {
  return producer.length + message.length + ROW_LOG_BYTES * (EXPIRED_PER_ADD_MAX + 4);
}

export function countDuplicate(c: CommandContext): void {
  const { state } = c.stream.stream.dedup;
  putState(c, { ...state, duplicates: state.duplicates + 1 });
}

function putState({ stream: access }: CommandContext, state: DedupState): boolean {
  if (!access.stream.dedup.putState(state)) return false;
  access.noteDedupState(state);
  return true;
}

/** Records that the message was added as entry `id`. Returns false if memory is short. */
export function recordMessage(c: CommandContext, name: MessageName, id: StreamId): boolean {
  const { stream: access } = c, { dedup } = access.stream, { state } = dedup;
  const { durationS, recordsMax } = effectiveState(c, state);
  const counted = { ...state, added: state.added + 1 };
  // The records in an imported log have usually expired, and each would be deleted again below.
  if (!isLive(c, id, durationS) && !dedup.hasRecords) return putState(c, counted);
  const record = { sequence: counted.added, id, producer: name.producer, message: name.message };
  const expired = dedup.find(name.producer, name.message);
  if (!dedup.put(record)) return false;
  if (!putState(c, counted)) {
    dedup.remove(record);
    return false;
  }
  access.noteDedupRecord(record);
  const forget = (old: DedupRecord | null) => {
    if (old === null) return;
    dedup.remove(old);
    access.noteRemoved(streamRows.dedupRecordName(old.sequence));
  };
  forget(expired);
  dedup.oldest(EXPIRED_PER_ADD_MAX, (oldId) => !isLive(c, oldId, durationS)).forEach(forget);
  forget(dedup.excess(name.producer, recordsMax));
  return true;
}

/**
 * Returns the deduplication state for DUMP, or null if it is unused, so that older servers can
 * restore the payload.
 */
export function dumpProducers(c: CommandContext): StreamProducers | null {
  const { durationS, recordsMax } = c.stream.stream.dedup.state, records = liveRecords(c);
  const isUnused = durationS === 0 && recordsMax === 0 && records.length === 0;
  return isUnused ? null : { ...effectiveState(c), records };
}

/** Restores the deduplication state into a new stream. Returns false if memory is short. */
export function restoreProducers(c: CommandContext, producers: StreamProducers): boolean {
  const { dedup } = c.stream.stream, defaults = effectiveState(c);
  // Drop records with names that XADD would reject as too long, because they could never match.
  const records = producers.records.filter(({ producer, message }) =>
    Math.max(producer.length, message.length) <= DEDUP_NAME_BYTES_MAX
  );
  const state: DedupState = {
    durationS: producers.durationS === defaults.durationS ? 0 : producers.durationS,
    recordsMax: producers.recordsMax === defaults.recordsMax ? 0 : producers.recordsMax,
    added: Math.max(producers.added, records.length),
    duplicates: producers.duplicates,
  };
  if (Object.values(state).every((value) => value === 0)) return true;
  return dedup.putState(state) &&
    records.every((each, i) => dedup.put({ ...each, sequence: i + 1 }));
}

function findStream(c: CommandContext): boolean {
  const found = c.stream.findForWrite(1);
  if (found === 0) c.reply.error(NO_SUCH_KEY);
  return found > 0;
}

/** XCFGSET key [IDMP-DURATION seconds] [IDMP-MAXSIZE entries] */
function xcfgset(c: CommandContext): void {
  const { stream: access, reply, argCount } = c;
  if (!findStream(c)) return;
  const changes: { durationS?: number; recordsMax?: number } = {};
  for (let i = 2; i < argCount; i += 2) {
    const option = OPTIONS.find(({ word }) => c.argIs(i, word));
    if (option === undefined || i + 1 === argCount) return reply.error(SYNTAX);
    const { word, field, max, unit } = option, value = argPosition(c, i + 1);
    if (field in changes) return reply.error(`ERR ${word} specified multiple times`);
    if (value !== value) return c.failNotInteger();
    if (value < 1 || value > max) {
      return reply.error(`ERR ${word} must be between 1 and ${max} ${unit}`);
    }
    changes[field] = value;
  }
  if (argCount === 2) return reply.error("ERR At least one parameter must be specified");
  const { dedup } = access.stream, before = effectiveState(c);
  if (OPTIONS.every(({ field }) => (changes[field] ?? before[field]) === before[field])) {
    return reply.ok();
  }
  if (!putState(c, { ...dedup.state, ...changes })) return void access.requestMemory(0);
  // As in Redis, a new setting clears the records.
  dedup.removeThrough(before.added);
  access.noteRemoved(streamRows.dedupRecordName(0), String(before.added));
  access.end(1);
  reply.ok();
}

/** XIDMPRECORD key producer message id. Redis writes this command to its append-only file. */
function xidmprecord(c: CommandContext): void {
  const { stream: access, reply } = c, id = new StreamId();
  if (!readId(c, 4, id)) return;
  if (c.argLength(2) === 0) return reply.error("ERR producer ID must be non-empty");
  if (c.argLength(3) === 0) return reply.error("ERR idempotent ID must be non-empty");
  if (!findStream(c)) return;
  if (!access.stream.has(id)) return reply.error("ERR No such message in stream");
  const name = readMessageName(c, 2);
  if (name === null) return;
  const known = findMessage(c, name);
  if (known !== null) {
    if (known.id.compare(id) === 0) return reply.ok();
    return reply.error("ERR IID already exists for this producer with a different stream ID");
  }
  if (!c.hasLogSpace(recordLogBytes(name))) return;
  if (!recordMessage(c, name, id)) return void access.requestMemory(recordLogBytes(name));
  access.end(1);
  reply.ok();
}

export const DEDUPLICATION_COMMANDS = defineCommands("stream", [
  {
    name: "xcfgset",
    syntax: "key [IDMP-DURATION=idmp-duration:integer] [IDMP-MAXSIZE=idmp-maxsize:integer]",
    keys: [keyAt(1, "RW update")],
    kind: CHANGE,
    flags: ["fast"],
    since: "8.6.0",
    complexity: "O(N) for N remembered messages",
    summary: "Set how long a stream remembers the messages of idempotent producers",
    run: xcfgset,
  },
  {
    name: "xidmprecord",
    syntax: "key pid iid stream-id",
    keys: [keyAt(1, "RW update")],
    kind: CHANGE,
    flags: ["denyoom", "fast"],
    since: "8.6.2",
    complexity: "O(log N)",
    summary: "Record an existing entry as a producer's message; used in Redis's append-only file",
    run: xidmprecord,
  },
]);
