// XADD, XTRIM, XLEN and XSETID.
import { ANY_SEQ, StreamId } from "../../bytes/stream_id.ts";
import { toWallMs } from "../../clock.ts";
import { PLAIN_VALUE_BYTES_MAX } from "../../store/store.ts";
import { CHANGE, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { NO_SUCH_KEY, SYNTAX, wrongArity } from "../../protocol/error_replies.ts";
import { argPosition } from "../strings/string_ranges.ts";
import { replyId } from "../../keyspace/stream_entry.ts";
import { type AddArguments, readAddOrTrimArguments, readId } from "./stream_arguments.ts";
import * as errors from "./stream_errors.ts";
import {
  countDuplicate,
  findMessage,
  type MessageName,
  readMessageName,
  recordLogBytes,
  recordMessage,
} from "./deduplication.ts";
import { hasLogSpaceFor, planTrim, trim } from "./trimming.ts";

/** Scratch IDs for XADD: the new entry's ID and the stream's last ID. */
const next = new StreamId();
const last = new StreamId();

/**
 * Sets `next` to the new entry's ID, which must exceed `last`. Returns false after replying with an
 * error. Generated IDs use wall-clock time, because clients compare them with their own clocks.
 */
function chooseNextId(c: CommandContext, { id, idKind }: AddArguments): boolean {
  let isNew = true;
  if (idKind === 0) {
    next.setMs(toWallMs(c.nowMs));
    if (next.msHigh < last.msHigh || next.msHigh === last.msHigh && next.msLow <= last.msLow) {
      next.copy(last).increment();
    }
  } else {
    next.copy(id);
    if (idKind === ANY_SEQ && next.msHigh === last.msHigh && next.msLow === last.msLow) {
      isNew = next.copy(last).incrementSeq();
    }
  }
  if (isNew && next.compare(last) > 0) return true;
  return c.fail(errors.ID_TOO_SMALL, false);
}

/**
 * XADD key [NOMKSTREAM] [KEEPREF | DELREF | ACKED] [IDMPAUTO producer | IDMP producer message]
 * [MAXLEN | MINID [= | ~] threshold [LIMIT count]] * | id field value [field value ...]
 */
function xadd(c: CommandContext): void {
  const options = readAddOrTrimArguments(c, true), { stream: access, reply, argCount } = c;
  if (options === null) return;
  const { trimming, noMkStream, idIndex, id, idKind, producerIndex } = options,
    firstField = idIndex + 1;
  if (argCount - firstField < 2 || (argCount - firstField) % 2 === 1) {
    return reply.error(wrongArity("xadd"));
  }
  if (idKind !== 0 && idKind !== ANY_SEQ && id.isZero) return reply.error(errors.ID_ZERO);
  const found = access.findForWrite(1), { stream, content } = access;
  if (found < 0 || !c.mayGrow()) return;
  if (found === 0 && noMkStream) return reply.nil();
  let name: MessageName | null = null;
  if (producerIndex !== 0) {
    name = readMessageName(c, producerIndex, c.argIs(producerIndex - 1, "IDMP") ? 0 : firstField);
    if (name === null || idKind === 0 && found !== 0 && repliedDuplicate(c, name)) return;
    // In a replayed Redis log, an XADD that still has the ID `*` was a duplicate on that server. Do
    // not add it, even if its deduplication record has expired here by now.
    if (idKind === 0 && c.session.replayAtMs) return reply.nil();
  }
  if (found === 0) last.setMin();
  else stream.readLastId(last);
  if (last.compare(MAX_ID) === 0) return reply.error(errors.IDS_EXHAUSTED);
  if (!chooseNextId(c, options)) return;
  content.takeArguments(c, firstField);
  const { bytes, end, words } = content,
    logBytes = name === null ? end : end + recordLogBytes(name);
  // The engine reserves WAL space only for short arguments.
  if ((end > PLAIN_VALUE_BYTES_MAX || name !== null) && !c.hasLogSpace(logBytes)) return;
  if (found === 0 && !access.create(1)) return;
  if (!stream.add(next, bytes, end, words)) return void access.requestMemory(end);
  const plan = trimming === null ? null : planTrim(stream, trimming, stream.entriesAdded + 1);
  if (plan !== null && !hasLogSpaceFor(c, plan, logBytes)) return void stream.remove(next, next);
  if (name !== null && !recordMessage(c, name, next)) {
    stream.remove(next, next);
    return void access.requestMemory(logBytes);
  }
  stream.setLastId(next);
  stream.entriesAdded++;
  const isTrimmed = plan !== null && trim(c, plan) > 0;
  access.noteEntry(next);
  access.end(1);
  replyId(reply, next);
  c.notify("xadd", 1);
  if (isTrimmed) c.notify("xtrim", 1);
}

/** If the message was added before, replies with its ID and returns true. */
function repliedDuplicate(c: CommandContext, name: MessageName): boolean {
  const record = findMessage(c, name);
  if (record === null) return false;
  if (!c.hasLogSpace(recordLogBytes(name))) return true;
  countDuplicate(c);
  c.stream.end(1);
  replyId(c.reply, record.id);
  return true;
}

const MAX_ID = new StreamId().setMax();

/** XTRIM key MAXLEN | MINID [= | ~] threshold [LIMIT count] [KEEPREF | DELREF | ACKED] */
function xtrim(c: CommandContext): void {
  const options = readAddOrTrimArguments(c, false), { stream: access, reply } = c;
  const found = options === null ? -1 : access.findForWrite(1);
  if (found < 0) return;
  const { stream } = access;
  const plan = found === 0 ? null : planTrim(stream, options!.trimming!, stream.entriesAdded);
  if (plan !== null && !hasLogSpaceFor(c, plan, 0)) return;
  const removed = plan === null ? 0 : trim(c, plan);
  if (removed > 0) {
    access.end(1);
    c.notify("xtrim", 1);
  }
  reply.integer(removed);
}

/** XLEN key */
function xlen(c: CommandContext): void {
  const found = c.stream.find(1);
  if (found >= 0) c.reply.integer(found === 0 ? 0 : c.stream.stream.length);
}

/** XSETID key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id] */
function xsetid(c: CommandContext): void {
  const { stream: access, reply, argCount } = c, { stream } = access;
  const id = new StreamId(), deletedId = new StreamId();
  let added = -1;
  if (!readId(c, 2, id)) return;
  for (let i = 3; i < argCount; i += 2) {
    const hasMore = i + 1 < argCount;
    if (hasMore && c.argIs(i, "ENTRIESADDED")) {
      added = argPosition(c, i + 1);
      if (added !== added) return c.failNotInteger();
      if (added < 0) return reply.error(errors.ADDED_NEGATIVE);
    } else if (hasMore && c.argIs(i, "MAXDELETEDID")) {
      if (!readId(c, i + 1, deletedId)) return;
      if (id.compare(deletedId) < 0) return reply.error(errors.SETID_BELOW_DELETED);
    } else return reply.error(SYNTAX);
  }
  const found = access.findForWrite(1);
  if (found < 0) return;
  if (found === 0) return reply.error(NO_SUCH_KEY);
  if (id.compare(stream.readMaxDeletedId(new StreamId())) < 0) {
    return reply.error(errors.SETID_BELOW_CURRENT);
  }
  if (stream.seekLast(MAX_ID)) {
    if (id.compare(stream.id) < 0) return reply.error(errors.SETID_TOO_SMALL);
    if (added !== -1 && stream.length > added) return reply.error(errors.ADDED_TOO_SMALL);
  }
  stream.setLastId(id);
  if (added !== -1) stream.entriesAdded = added;
  if (!deletedId.isZero) stream.setMaxDeletedId(deletedId);
  access.noteMetadata();
  access.end(1);
  c.notify("xsetid", 1);
  reply.ok();
}

export const STREAM_COMMANDS = defineCommands("stream", [
  {
    name: "xadd",
    syntax: "key [NOMKSTREAM]@6.2.0 [condition(KEEPREF | DELREF | ACKED)] " +
      "[idmp(IDMPAUTO=pid | IDMP=idmp(pid iid))]@8.6.0 " +
      "[trim(strategy(MAXLEN | MINID@6.2.0) [operator('='/equal " +
      "| '~'/approximately)] threshold [LIMIT=count:integer]@6.2.0)] id_or_auto('*'/auto_id | " +
      "id) field_value(field value)...",
    keys: [keyAt(1, "RW update")],
    kind: CHANGE,
    flags: ["denyoom", "fast", "small_effects"],
    complexity: "O(1), and O(N) for N entries that are trimmed",
    tips: "nondeterministic_output",
    summary: "Append an entry to a stream",
    run: xadd,
  },
  {
    name: "xlen",
    syntax: "key",
    keys: [keyAt(1, "RO")],
    kind: READ,
    flags: ["fast"],
    complexity: "O(1)",
    summary: "Return the number of entries in a stream",
    run: xlen,
  },
  {
    name: "xsetid",
    syntax: "key last-id [ENTRIESADDED=entries_added:integer]@7.0.0 " +
      "[MAXDELETEDID=max_deleted_entry_id]@7.0.0",
    keys: [keyAt(1, "RW update")],
    kind: CHANGE,
    flags: ["denyoom", "fast"],
    complexity: "O(1)",
    summary: "Set the last ID of a stream",
    run: xsetid,
  },
  {
    name: "xtrim",
    syntax: "key trim(strategy(MAXLEN | MINID@6.2.0) [operator('='/equal | " +
      "'~'/approximately)] threshold [LIMIT=count:integer]@6.2.0 " +
      "[condition(KEEPREF | DELREF | ACKED)])",
    keys: [keyAt(1, "RW delete")],
    kind: CHANGE,
    flags: ["slow"],
    complexity: "O(N) for N entries that are removed",
    tips: "nondeterministic_output",
    summary: "Remove the oldest entries of a stream",
    run: xtrim,
  },
]);
