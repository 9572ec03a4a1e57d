// Incremental scans for SCAN, snapshots and reports, and the choice of a random key. Each step
// holds one shard's read lock. Flushed keys are skipped, but count towards a step's length.
//
// The functions are documented in `store.ts`, through which they are called.
import { pooledCopy } from "../bytes/pooled_arrays.ts";
import { cursorAfter, hasPassed, isEmptyAt, nextCursor } from "./buckets/bucket_index.ts";
import {
  clearDatabaseBit,
  groupOf,
  groupsOfDatabase,
  hasWholeGroups,
  skipToDatabase,
} from "./buckets/database_groups.ts";
import { nextBucketUntil } from "./buckets/expiry_index.ts";
import * as L from "./layout.ts";
import { type KeyVisitor, visitCursor, visitKeys } from "./buckets/key_visits.ts";
import * as record from "./record.ts";
import type { Shard } from "./shard.ts";
import * as lock from "./shard_lock.ts";
import { isInSlots, type SlotMask } from "./slot_counts.ts";
import { entryCounts } from "./totals.ts";
import { valueTypeOf } from "./value_types.ts";

/** Random buckets to try before falling back to a scan. */
const RANDOM_TRIES_MAX = 10;
/** Empty chains that one of those tries may skip. A nearly empty shard has many. */
const EMPTY_CHAINS_MAX = 64;
/** Chains that the fallback scan examines per lock acquisition: about 300 keys. */
const RANDOM_CHAINS_PER_LOCK = 64;

export function scan(
  shards: readonly Shard[],
  cursor: number,
  countMin: number,
  database: number,
  nowMs: number,
  visit: (key: Uint8Array<ArrayBuffer>, shard: Shard, ref: number) => void,
): number {
  const shardCount = shards.length;
  let shardNumber = cursor % shardCount, bucket = Math.floor(cursor / shardCount) | 0, seen = 0;
  // Empty buckets count too, so that a step over a sparse table stays short.
  for (let buckets = 0; seen < countMin && buckets < countMin * 10; buckets++) {
    if (shardNumber >= shardCount) return 0;
    const shard = shards[shardNumber];
    lock.lockRead(shard.words);
    seen += visitCursor(shard, bucket, (ref) => {
      if (database >= 0 && record.databaseOf(shard, ref) !== database) return;
      const expiresAtMs = record.expiresAtMsOf(shard, ref);
      if (expiresAtMs !== 0 && expiresAtMs <= nowMs) return;
      const start = record.keyStartOf(shard, ref);
      visit(shard.u8.slice(start, start + record.keyBytesOf(shard, ref)), shard, ref);
    });
    bucket = nextCursor(shard, bucket);
    lock.unlockRead(shard.words);
    if (bucket === 0 && ++shardNumber >= shardCount) return 0;
  }
  return (bucket >>> 0) * shardCount + shardNumber;
}

export function scanShard(
  shard: Shard,
  cursor: number,
  chains: number,
  visit: (shard: Shard, ref: number) => void,
): number {
  const visitKey: KeyVisitor = (ref) => visit(shard, ref);
  lock.lockRead(shard.words);
  for (let i = 0; i < chains; i++) {
    visitCursor(shard, cursor, visitKey);
    cursor = nextCursor(shard, cursor);
    if (cursor === 0) break;
  }
  lock.unlockRead(shard.words);
  return cursor;
}

export function scanDatabase(
  shard: Shard,
  cursor: number,
  chains: number,
  database: number,
  visit: (shard: Shard, ref: number) => void,
): number {
  const { words, addressShift } = shard, begun = lock.beginRead(words);
  if (words[L.DB_ENTRIES + database] === 0 && lock.validateRead(words, begun)) return 0;
  lock.lockRead(words);
  // The scan of the shard ends early if this call has seen all keys of the database.
  let keysLeft = words[L.DB_ENTRIES + database];
  // Whether the current group of buckets (see `database_groups.ts`) was scanned from its start, and
  // no key of the database was found in it.
  let isEmpty = false;
  const start = cursor, hasGroups = hasWholeGroups(shard);
  const cursorCount = (words[L.HIGH_MASK] >>> 1) + 1, bucketCount = words[L.BUCKETS];
  const visitUnpassed: KeyVisitor = (ref, hash) => {
    if (hasPassed(start, hash >>> addressShift)) return;
    if (record.databaseOf(shard, ref) === database) {
      isEmpty = false;
      keysLeft--;
    }
    visit(shard, ref);
  };
  if (cursor === 0 && chains >= cursorCount && !hasGroups) {
    // A small index that is scanned in one call needs no cursors.
    for (let bucket = 0; bucket < bucketCount && keysLeft > 0; bucket++) {
      visitKeys(shard, bucket, visitUnpassed);
    }
    keysLeft = 0;
  }
  for (let i = 0; i < chains && keysLeft > 0; i++) {
    if (hasGroups) cursor = skipToDatabase(shard, cursor, database);
    if (cursor < 0) break;
    const group = groupOf(cursor);
    if (cursor === group) isEmpty = hasGroups;
    visitCursor(shard, cursor, visitUnpassed);
    cursor = cursorAfter(cursor, cursorCount - 1);
    if (isEmpty && groupOf(cursor) !== group) clearDatabaseBit(shard, database, group);
    if (cursor === 0) break;
  }
  lock.unlockRead(words);
  return keysLeft === 0 ? 0 : Math.max(0, cursor);
}

export function scanExpiring(
  shard: Shard,
  from: number,
  end: number,
  untilMs: number,
  entriesMax: number,
  visit: (shard: Shard, ref: number, expiresAtMs: number) => void,
): number {
  return scanDueBuckets(shard, from, end, untilMs, entriesMax, (ref, expiresAtMs) => {
    if (expiresAtMs !== 0 && expiresAtMs <= untilMs) visit(shard, ref, expiresAtMs);
  });
}

export function scanTtls(
  shard: Shard,
  from: number,
  end: number,
  entriesMax: number,
  visit: (database: number, expiresAtMs: number, hasFieldTtls: boolean) => void,
): number {
  return scanDueBuckets(shard, from, end, Infinity, entriesMax, (ref, expiresAtMs) => {
    const hasFieldTtls = valueTypeOf(shard, ref).earliestElementMs(shard, ref) !== 0;
    if (expiresAtMs !== 0 || hasFieldTtls) {
      visit(record.databaseOf(shard, ref), expiresAtMs, hasFieldTtls);
    }
  });
}

/** Visits all keys of the buckets in which something may expire by `untilMs`. */
function scanDueBuckets(
  shard: Shard,
  from: number,
  end: number,
  untilMs: number,
  entriesMax: number,
  visit: (ref: number, expiresAtMs: number) => void,
): number {
  let seen = 0, bucket = from;
  lock.lockRead(shard.words);
  while (seen < entriesMax) {
    bucket = nextBucketUntil(shard, bucket, end, untilMs);
    if (bucket === end) break;
    seen += visitKeys(shard, bucket++, (ref) => visit(ref, record.expiresAtMsOf(shard, ref)));
  }
  lock.unlockRead(shard.words);
  return bucket;
}

export function randomKey(
  shards: readonly Shard[],
  database: number,
  nowMs: number,
  slots: SlotMask,
): Uint8Array<ArrayBuffer> | null {
  const { entries: count } = entryCounts(shards, database);
  if (count === 0 || slots !== null && entryCounts(shards, database, slots).entries === 0) {
    return null;
  }
  const choice = new KeyChoice(database, nowMs, slots);
  for (let tries = 0; tries < RANDOM_TRIES_MAX; tries++) {
    choice.sample(randomShard(shards, database, count));
    if (choice.key !== null) return choice.key;
  }
  // The random buckets had no key of the database, so its keys are rare. Scan each shard from a
  // random group of buckets that may have such a key, and then from the shard's start.
  const first = shards.indexOf(randomShard(shards, database, count));
  for (let i = 0; i < shards.length; i++) {
    const shard = shards[(first + i) % shards.length], groups = groupsOfDatabase(shard, database);
    for (const from of [groups[Math.floor(Math.random() * groups.length)] ?? 0, 0]) {
      let cursor = from;
      do {
        cursor = scanDatabase(shard, cursor, RANDOM_CHAINS_PER_LOCK, database, (_, ref) => {
          if (choice.prefers(shard, ref)) choice.take(shard, ref);
        });
        if (choice.key !== null) return choice.key;
      } while (cursor !== 0);
    }
  }
  return null;
}

/** Picks one of the visited keys of a database uniformly, by reservoir sampling. */
class KeyChoice {
  key: Uint8Array<ArrayBuffer> | null = null;
  #seenCount = 0;

  constructor(readonly database: number, readonly nowMs: number, readonly slots: SlotMask) {}

  /** Picks among the keys of one random chain. Takes the shard's lock. */
  sample(shard: Shard): void {
    const { words } = shard;
    let cursor = Math.random() * 2 ** 30 | 0, chosen = 0;
    // An odd stride reaches every chain, and a random one does not favour those after a gap.
    const stride = cursor >> 15 | 1;
    lock.lockRead(words);
    for (let i = 0; i < EMPTY_CHAINS_MAX && isEmptyAt(shard, cursor); i++) cursor += stride;
    visitCursor(shard, cursor, (ref) => {
      if (this.prefers(shard, ref)) chosen = ref;
    });
    if (chosen !== 0) this.take(shard, chosen);
    lock.unlockRead(words);
  }

  /** Visits a key, and returns whether it replaces the choice so far. */
  prefers(shard: Shard, ref: number): boolean {
    return record.databaseOf(shard, ref) === this.database && isInSlots(shard, ref, this.slots) &&
      !record.isExpired(shard, ref, this.nowMs) &&
      (++this.#seenCount === 1 || Math.random() * this.#seenCount < 1);
  }

  take(shard: Shard, ref: number): void {
    const start = record.keyStartOf(shard, ref);
    this.key = pooledCopy(shard.u8, start, start + record.keyBytesOf(shard, ref));
  }
}

/** Picks a shard, weighted by its share of the database's `count` keys. */
function randomShard(shards: readonly Shard[], database: number, count: number): Shard {
  let left = Math.random() * count, number = 0;
  for (; number < shards.length - 1; number++) {
    left -= shards[number].words[L.DB_ENTRIES + database];
    if (left < 0) break;
  }
  return shards[number];
}
