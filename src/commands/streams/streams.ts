// Commands that add, count and remove entries of streams; they know no lock and no protocol.
import { ANY_SEQ, StreamId } from "../../bytes/stream_id.ts";
import { toWallMs } from "../../clock.ts";
import { PLAIN_VALUE_BYTES_MAX } from "../../store/store.ts";
import { CHANGE, type Command, defineCommand, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { NO_SUCH_KEY, SYNTAX, wrongArity } from "../../protocol/error_replies.ts";
import { argPosition } from "../strings/string_ranges.ts";
import { replyId } from "../../keyspace/entry_content.ts";
import { type AddArguments, readId, readIds, readTrimming } from "./stream_arguments.ts";
import * as errors from "./stream_errors.ts";
import { trim } from "./trimming.ts";

/** Of the entry that is added, and of the last one of its stream. */
const next = new StreamId();
const last = new StreamId();

/**
 * Finds the ID that an entry gets, after the last one of its stream; false: there is none, and the error is the reply. The machine's
 * clock counts: clients compare IDs with their own.
 */
function findNext(c: CommandContext, { id, idKind }: AddArguments): boolean {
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
  c.reply.error(errors.ID_TOO_SMALL);
  return false;
}

/** XADD key [NOMKSTREAM] [MAXLEN | MINID [= | ~] threshold [LIMIT count]] * | id field value [field value ...] */
function xadd(c: CommandContext): void {
  const given = readTrimming(c, true), { stream: access, reply, argCount } = c;
  if (given === null) return;
  const { trimming, makesNone, idIndex, id, idKind } = given, firstField = idIndex + 1;
  if (argCount - firstField < 2 || (argCount - firstField) % 2 === 1) {
    return reply.error(wrongArity("xadd"));
  }
  if (idKind !== 0 && idKind !== ANY_SEQ && id.isZero) return reply.error(errors.ID_ZERO);
  const found = access.findForChange(1), { stream, content } = access;
  if (found < 0) return;
  if (found === 0 && makesNone) return reply.nil();
  if (found === 0) last.setMin();
  else stream.readLastId(last);
  if (last.compare(LAST) === 0) return reply.error(errors.IDS_EXHAUSTED);
  if (!findNext(c, given)) return;
  content.takeArguments(c, firstField);
  const { bytes, end, words } = content;
  // Long arguments are stored elsewhere by other commands, which reserve less for them.
  if (end > PLAIN_VALUE_BYTES_MAX && !c.hasLogSpace(end)) return;
  if (found === 0 && !access.make(1)) return;
  if (!stream.add(next, bytes, end, words)) return void access.wantMemory(end);
  stream.setLastId(next);
  stream.entriesAdded++;
  const isTrimmed = trimming !== null && trim(access, trimming) > 0;
  access.noteEntry(next);
  access.end(1);
  replyId(reply, next);
  if (c.store.isObserved(stream.shard)) c.notify("xadd", 1);
  if (isTrimmed) c.notify("xtrim", 1);
}

const LAST = new StreamId().setMax();

/** XTRIM key MAXLEN | MINID [= | ~] threshold [LIMIT count] */
function xtrim(c: CommandContext): void {
  const given = readTrimming(c, false), { stream: access, reply } = c;
  const found = given === null ? -1 : access.findForChange(1);
  if (found < 0) return;
  const removed = found === 0 ? 0 : trim(access, given!.trimming!);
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

/** XDEL key id [id ...] */
function xdel(c: CommandContext): void {
  const { stream: access, reply } = c, { stream } = access, found = access.findForChange(1);
  if (found < 0) return;
  if (found === 0) return reply.integer(0);
  const ids = readIds(c, 2);
  if (ids === null) return;
  const greatest = stream.readMaxDeletedId(new StreamId());
  let removed = 0;
  for (const id of ids) {
    if (stream.remove(id, id) === 0) continue;
    removed++;
    if (id.compare(greatest) > 0) greatest.copy(id);
    access.noteRemoved(id.text);
  }
  if (removed > 0) {
    stream.setMaxDeletedId(greatest);
    access.noteHead();
    access.end(1);
    c.notify("xdel", 1);
  }
  reply.integer(removed);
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
  const found = access.findForChange(1);
  if (found < 0) return;
  if (found === 0) return reply.error(NO_SUCH_KEY);
  if (stream.seekLast(LAST)) {
    if (id.compare(stream.id) < 0) return reply.error(errors.SETID_TOO_SMALL);
    if (added !== -1 && stream.length > added) return reply.error(errors.ADDED_TOO_SMALL);
  }
  stream.setLastId(id);
  if (added !== -1) stream.entriesAdded = added;
  if (!deletedId.isZero) stream.setMaxDeletedId(deletedId);
  access.noteHead();
  access.end(1);
  c.notify("xsetid", 1);
  reply.ok();
}

export const STREAM_COMMANDS: readonly Command[] = [
  defineCommand({
    name: "xadd",
    syntax: "key [NOMKSTREAM]@6.2.0 [trim(strategy(MAXLEN | MINID@6.2.0) [operator('='/equal " +
      "| '~'/approximately)] threshold [LIMIT=count:integer]@6.2.0)] id_or_auto('*'/auto_id | " +
      "id) field_value(field value)...",
    arity: -5,
    keys: [keyAt(1, "RW update")],
    kind: CHANGE,
    flags: ["denyoom", "fast", "small_effects"],
    group: "stream",
    since: "5.0.0",
    complexity: "O(1), and O(N) for N entries that are trimmed",
    tips: "nondeterministic_output",
    summary: "Add an entry behind the last one of a stream",
    run: xadd,
  }),
  defineCommand({
    name: "xdel",
    syntax: "key id...",
    arity: -3,
    keys: [keyAt(1, "RW delete")],
    kind: CHANGE,
    flags: ["fast", "small_effects"],
    group: "stream",
    since: "5.0.0",
    complexity: "O(1) for each",
    summary: "Remove entries from a stream",
    run: xdel,
  }),
  defineCommand({
    name: "xlen",
    syntax: "key",
    arity: 2,
    keys: [keyAt(1, "RO")],
    kind: READ,
    flags: ["fast"],
    group: "stream",
    since: "5.0.0",
    complexity: "O(1)",
    summary: "Get the number of entries of a stream",
    run: xlen,
  }),
  defineCommand({
    name: "xsetid",
    syntax: "key last-id [ENTRIESADDED=entries_added:integer]@7.0.0 " +
      "[MAXDELETEDID=max_deleted_entry_id]@7.0.0",
    arity: -3,
    keys: [keyAt(1, "RW update")],
    kind: CHANGE,
    flags: ["denyoom", "fast"],
    group: "stream",
    since: "5.0.0",
    complexity: "O(1)",
    example: "<stream> 2",
    summary: "Set the last ID of a stream",
    run: xsetid,
  }),
  defineCommand({
    name: "xtrim",
    syntax: "key trim(strategy(MAXLEN | MINID@6.2.0) [operator('='/equal | " +
      "'~'/approximately)] threshold [LIMIT=count:integer]@6.2.0)",
    arity: -4,
    keys: [keyAt(1, "RW delete")],
    kind: CHANGE,
    flags: ["slow"],
    group: "stream",
    since: "5.0.0",
    complexity: "O(N) for N entries that are removed",
    tips: "nondeterministic_output",
    summary: "Remove the first entries of a stream",
    run: xtrim,
  }),
];
