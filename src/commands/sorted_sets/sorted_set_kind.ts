// The sorted set type's implementation of generic key commands such as DUMP, RESTORE and COPY.
import { LONG_READ_ELEMENTS } from "../../limits.ts";
import { payloadWriter, RDB_VERSION, type RestoredValue, withFooter } from "../../rdb/payload.ts";
import { beginSortedSet, RestoredScores, writeScored } from "../../rdb/sorted_set.ts";
import type { RdbWriter } from "../../rdb/writer.ts";
import { NameReader, type SortedSet } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { dumpOfElements } from "../context/long_dump.ts";
import type { Dump, ValueKind } from "../value_kind.ts";
import { reuseScoredMembers, takeScoredMembers } from "../../keyspace/scored_members.ts";

const names = new NameReader();

export const SORTED_SET_KIND: ValueKind = {
  name: "zset",
  representation: "zset",
  exists: () => true,
  encoding,
  dump,
  restores: (value) => value instanceof RestoredScores,
  countLive: (_c, value) => (value as RestoredScores).count,
  restore,
  copy: (c, _fromIndex, toIndex, expiresAtMs) => c.sortedSet.putCopy(toIndex, expiresAtMs),
  logBytes: (c) => c.sortedSet.logBytes(),
};

/**
 * Derives the encoding from the current content and Redis's thresholds, not from the actual
 * storage. Unlike in Redis, a sorted set that has shrunk is a listpack again.
 */
function encoding(c: CommandContext): string {
  const { sortedSet, services: { settings } } = c;
  sortedSet.openFound();
  const { set } = sortedSet, { count } = set;
  if (count > settings.zsetListpackMembersMax || count === 0) return "skiplist";
  if (!c.mayIterate(count)) return "skiplist";
  set.seekRank(0);
  do if (set.location.bytes > settings.zsetListpackBytesMax) return "skiplist"; while (set.next());
  return "listpack";
}

function dump(c: CommandContext): Dump {
  const { sortedSet } = c;
  sortedSet.openFound();
  const { set } = sortedSet, { count } = set;
  if (!c.mayIterate(count)) return undefined;
  if (count > LONG_READ_ELEMENTS) {
    return dumpOfElements(set.bytesBound(0), count, (writer, from, end) => {
      sortedSet.openFound();
      writeMembers(writer, set, from, end);
    });
  }
  const writer = payloadWriter();
  writeMembers(writer, set, 0, count);
  return withFooter(writer, RDB_VERSION);
}

/** Writes the members with ranks `[from, end)`, preceded by the header if `from` is 0. */
function writeMembers(writer: RdbWriter, set: SortedSet, from: number, end: number): void {
  if (from === 0) beginSortedSet(writer, set.count);
  if (end > from) set.seekRank(from);
  for (let left = end - from; left > 0; left--) {
    const { u8 } = names.read(set.bank, set.location.word, set.location.bytes);
    writeScored(writer, u8, names.start, names.end, set.score);
    set.next();
  }
}

function restore(
  { sortedSet, store }: CommandContext,
  value: RestoredValue,
  _live: number,
  expiresAtMs: number,
): boolean {
  const scores = value as RestoredScores, { member } = scores, members = takeScoredMembers();
  for (scores.rewind(); scores.next();) {
    members.add(member.bytes, member.start, member.end, scores.score);
  }
  const isStored = sortedSet.putAll(1, members, expiresAtMs, () => members.areDistinct(store));
  reuseScoredMembers(members);
  return isStored;
}
