// XDEL, XDELEX and XACKDEL: delete entries by ID, and optionally the references that consumer
// groups have to them.
import { StreamId } from "../../bytes/stream_id.ts";
import { ROW_LOG_BYTES } from "../../keyspace/stream_access.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";
import type { Group, Stream } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { CHANGE, defineCommands, keyAt } from "../define_command.ts";
import { argPosition } from "../strings/string_ranges.ts";
import { readIds, type ReferencePolicy, referencePolicy } from "./stream_arguments.ts";

/** The reply for each ID. */
const NOT_FOUND = -1;
const DELETED = 1;
const STILL_REFERENCED = 2;

interface Deletion {
  readonly policy: ReferencePolicy;
  /** The arguments `[first, end)` are the IDs. */
  readonly first: number;
  readonly end: number;
}

/**
 * Reads `[KEEPREF | DELREF | ACKED] IDS numids id ...`, in any order. Returns null after an error
 * reply.
 */
function readDeletion(c: CommandContext, from: number): Deletion | null {
  const fail = (error: string): null => (c.reply.error(error), null);
  let policy: ReferencePolicy | null = null, first = 0, count = 0;
  for (let i = from; i < c.argCount; i++) {
    if (policy === null && (policy = referencePolicy(c, i)) !== null) continue;
    if (!c.argIs(i, "IDS") || i + 1 === c.argCount) return fail(SYNTAX);
    count = argPosition(c, i + 1);
    first = i + 2;
    if (!(count > 0)) return fail("ERR Number of IDs must be a positive integer");
    if (count > c.argCount - first) {
      return fail("ERR The `numids` parameter must match the number of arguments");
    }
    i = first + count - 1;
  }
  if (first === 0) return fail("ERR IDS option is required");
  return { policy: policy ?? "KEEPREF", first, end: first + count };
}

/** Whether any group has yet to read or acknowledge the entry. */
function isReferenced(stream: Stream, groups: readonly Group[], id: StreamId): boolean {
  return groups.some(({ number, lastId }) =>
    lastId.compare(id) < 0 || stream.groups.findPending(number, id) !== null
  );
}

/** Removes an entry from a group's pending entries. Returns false if it is not among them. */
export function acknowledge(
  { stream: access }: CommandContext,
  group: Group,
  id: StreamId,
): boolean {
  if (!access.stream.groups.removePending(group.number, id)) return false;
  access.noteAcknowledged(group, id);
  return true;
}

/** Deletes an entry. Returns false if it does not exist. */
function deleteEntry({ stream: access }: CommandContext, id: StreamId): boolean {
  const { stream } = access;
  if (stream.remove(id, id) === 0) return false;
  if (id.compare(stream.readMaxDeletedId(new StreamId())) > 0) stream.setMaxDeletedId(id);
  access.noteRemoved(id.text);
  return true;
}

function endDeletion(c: CommandContext, deleted: number): void {
  if (deleted > 0) c.stream.noteMetadata();
  c.stream.end(1);
  if (deleted > 0) c.notify("xdel", 1);
}

/** XDEL key id [id ...] */
function xdel(c: CommandContext): void {
  const found = c.stream.findForWrite(1);
  if (found < 0) return;
  if (found === 0) return c.reply.integer(0);
  const ids = readIds(c, 2);
  if (ids === null) return;
  const deleted = ids.filter((id) => deleteEntry(c, id)).length;
  if (deleted > 0) endDeletion(c, deleted);
  c.reply.integer(deleted);
}

/**
 * XDELEX key [KEEPREF | DELREF | ACKED] IDS numids id [id ...], and XACKDEL, which has a group
 * after the key and deletes only the entries that it acknowledges.
 */
function deleteCommand(acknowledges: boolean): (c: CommandContext) => void {
  return (c) => {
    const { stream: access, reply } = c, { stream } = access;
    if (access.findForWrite(1) < 0) return;
    const deletion = readDeletion(c, acknowledges ? 3 : 2);
    if (deletion === null) return;
    const { policy, first, end } = deletion, group = acknowledges ? access.group(2) : null;
    if (!access.exists || acknowledges && group === null) {
      reply.array(end - first);
      for (let i = first; i < end; i++) reply.integer(NOT_FOUND);
      return;
    }
    const ids = readIds(c, first, end);
    if (ids === null) return;
    let groups = policy === "DELREF" ? stream.groups.all() : null;
    const rowsPerId = 2 + (groups?.length ?? 0);
    if (!c.hasLogSpace(ROW_LOG_BYTES * (ids.length * rowsPerId + 1))) return;
    let deleted = 0;
    reply.array(ids.length);
    for (const id of ids) {
      if (group !== null && !acknowledge(c, group, id)) reply.integer(NOT_FOUND);
      else if (policy === "ACKED" && isReferenced(stream, groups ??= stream.groups.all(), id)) {
        reply.integer(STILL_REFERENCED);
      } else {
        if (policy === "DELREF") { for (const each of groups!) acknowledge(c, each, id); }
        const existed = deleteEntry(c, id);
        if (existed) deleted++;
        reply.integer(existed || acknowledges ? DELETED : NOT_FOUND);
      }
    }
    endDeletion(c, deleted);
  };
}

const DELETION_SYNTAX = "[condition(KEEPREF | DELREF | ACKED)] IDS=ids(numids:integer id...)";

export const ENTRY_DELETION_COMMANDS = defineCommands("stream", [
  {
    name: "xdel",
    syntax: "key id...",
    keys: [keyAt(1, "RW delete")],
    kind: CHANGE,
    flags: ["fast", "small_effects"],
    complexity: "O(log N) for each entry",
    summary: "Delete entries from a stream",
    run: xdel,
  },
  {
    name: "xdelex",
    syntax: `key ${DELETION_SYNTAX}`,
    keys: [keyAt(1, "RW delete")],
    kind: CHANGE,
    flags: ["fast"],
    since: "8.2.0",
    complexity: "O(log N) for each entry and group",
    summary: "Delete entries from a stream, with a policy for consumer group references",
    run: deleteCommand(false),
  },
  {
    name: "xackdel",
    syntax: `key group ${DELETION_SYNTAX}`,
    keys: [keyAt(1, "RW update delete")],
    kind: CHANGE,
    flags: ["fast"],
    since: "8.2.0",
    complexity: "O(log N) for each entry and group",
    summary: "Acknowledge pending entries and delete them from the stream",
    run: deleteCommand(true),
  },
]);
