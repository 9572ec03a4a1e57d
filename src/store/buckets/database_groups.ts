// Database bits: which parts of a shard's index may hold keys of each database. They let a scan of
// a small database skip a large one.
//
// A group is all keys whose addresses have the same low bits. The index selects buckets by those
// bits first, so a key never changes its group, and a cursor visits a group's buckets
// consecutively. Each group has one bit per database. An insertion sets the bit, and only a scan
// that finds no such key in the group clears it. The caller holds the read or write lock.
import { cursorAfter } from "./bucket_index.ts";
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";

const GROUP_MASK = L.GROUP_COUNT - 1;

/**
 * Sets the database's bit for a new key's group. Usually the bit is already set, and the call costs
 * one load.
 */
export function setDatabaseBit(shard: Shard, address: number, database: number): void {
  const words = shard.words, word = L.DATABASE_GROUPS + (address & GROUP_MASK), bit = 1 << database;
  if ((words[word] & bit) === 0) words[word] |= bit;
}

/** Clears the database's bit in one group, or by default in all groups. */
export function clearDatabaseBit(shard: Shard, database: number, group = -1): void {
  const first = group < 0 ? 0 : group, end = group < 0 ? L.GROUP_COUNT : group + 1;
  for (let i = first; i < end; i++) shard.words[L.DATABASE_GROUPS + i] &= ~(1 << database);
}

/** Returns the groups that may have keys of the database, in ascending order. */
export function groupsOfDatabase(shard: Shard, database: number): number[] {
  const found: number[] = [];
  for (let group = 0; group < L.GROUP_COUNT; group++) {
    if ((shard.words[L.DATABASE_GROUPS + group] & (1 << database)) !== 0) found.push(group);
  }
  return found;
}

/**
 * Returns whether each bucket belongs to a single group. If not, the index is small, and is scanned
 * in full.
 */
export function hasWholeGroups(shard: Shard): boolean {
  return shard.words[L.BUCKETS] >= L.GROUP_COUNT;
}

/** Returns the group of a cursor's buckets. */
export function groupOf(cursor: number): number {
  return cursor & GROUP_MASK;
}

/**
 * Returns the first cursor, at or after `cursor`, whose buckets may hold a key of the database, or
 * −1.
 */
export function skipToDatabase(shard: Shard, cursor: number, database: number): number {
  if (!hasWholeGroups(shard)) return cursor;
  while ((shard.words[L.DATABASE_GROUPS + (cursor & GROUP_MASK)] & (1 << database)) === 0) {
    cursor = cursorAfter(cursor, GROUP_MASK);
    if (cursor === 0) return -1;
  }
  return cursor;
}
