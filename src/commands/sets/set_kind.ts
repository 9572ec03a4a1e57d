// The set type's implementation of generic key commands such as DUMP, RESTORE and COPY.
import { setPayload } from "../../rdb/payload.ts";
import { beginSet, SetMembers, writeMembers } from "../../rdb/set.ts";
import type { RdbWriter } from "../../rdb/writer.ts";
import type { CommandContext } from "../context/context.ts";
import type { Dump, ValueKind } from "../value_kind.ts";

export const SET_KIND: ValueKind = {
  name: "set",
  representation: "set",
  exists,
  encoding,
  dump,
  restores: (value) => value instanceof SetMembers,
  countLive: (_c, value) => (value as SetMembers).count,
  restore: (c, value, _live, expiresAtMs) => c.members.putAll(1, value as SetMembers, expiresAtMs),
  copy: (c, _fromIndex, toIndex, expiresAtMs) => c.members.putCopy(toIndex, expiresAtMs),
  logBytes: (c) => c.members.logBytes(),
};

function exists({ members }: CommandContext): boolean {
  members.openPeeked();
  return !members.set.isAllExpired;
}

/**
 * Derives the encoding from the current content and the thresholds of Redis 7.2, not from the
 * actual storage. Unlike in Redis, a set that has shrunk gets a compact encoding again.
 */
function encoding({ members, services: { settings } }: CommandContext): string {
  members.openPeeked();
  const { set } = members, { count } = set;
  if (set.isIntegerSet && count <= settings.setNumbersMax) return "intset";
  if (count > settings.setListpackMembersMax) return "hashtable";
  for (set.rewind(); set.next();) {
    if (set.end - set.start > settings.setListpackBytesMax) return "hashtable";
  }
  return "listpack";
}

function dump(c: CommandContext): Dump {
  const { members } = c;
  members.openPeeked();
  if (members.set.isAllExpired) return null;
  if (!members.mayIterate()) return undefined;
  const { pieces } = members;
  if (pieces === 0) return setPayload(members.set, members.set.count);
  const bytes = members.set.bytesBound(0);
  return { bytes, count: pieces, write: (to, from, end) => writePieces(c, to, from, end) };
}

/** Writes the pieces `[from, end)` of a large set. Returns false if the read must restart. */
function writePieces({ members }: CommandContext, to: RdbWriter, from: number, end: number) {
  if (!members.resume(from, end)) return false;
  if (from === 0) beginSet(to, members.set.count);
  writeMembers(to, members.set);
  return true;
}
