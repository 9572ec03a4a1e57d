// Store statistics. They are read without locks, so the figures in one result may not be from the
// same instant.
//
// The functions are documented in `store.ts`, through which they are called.
import { DATABASE_COUNT } from "../limits.ts";
import { loadAcquire } from "../runtime/seqlock.ts";
import type { Account } from "./memory/account.ts";
import { entryBytes } from "./memory/value_memory.ts";
import { sketchBytes } from "./eviction/frequency_sketch.ts";
import * as L from "./layout.ts";
import type { EvictionState } from "./eviction/eviction_state.ts";
import type { Shard } from "./shard.ts";
import { type SlotMask, sumSlotCounts } from "./slot_counts.ts";
import { readCount } from "./atomic_count.ts";

export interface ShardStats {
  entries: number;
  pageBytes: number;
  lockWaits: number;
  readRetries: number;
}

export interface StoreTotals {
  usedBytes: number;
  limitBytes: number;
  indexBytes: number;
  /** The part of `usedBytes` that resident versions of tables take. */
  residentBytes: number;
  pageBytes: number;
  freePageBytes: number;
  /**
   * Memory that only the WAL holds, which is not included in `usedBytes`. Writers wait once it
   * reaches `logWaitingBytesMax`.
   */
  logWaitingBytes: number;
  logWaitingBytesMax: number;
  /**
   * Large values that clients are still sending, or are still reading after their replacement or
   * eviction. Not included in `usedBytes`.
   */
  clientValueBytes: number;
  freeSlotBytes: number;
  pinnedBlocks: number;
  expired: number;
  expiredActively: number;
  expiredFields: number;
  expiredFieldsActively: number;
  watchedKeys: number;
  /** The number of deleted values and flushed keys that await lazy freeing. */
  lazyFreePending: number;
  /** The number of deleted values and flushed keys that have been freed lazily. */
  lazyFreed: number;
  evicted: number;
  /** The number of evicted keys that the admission filter had rejected. */
  rejected: number;
  /** The number of keys that the admission filter admitted in place of another key. */
  admitted: number;
  /** Memory of the frequency sketch. Not included in `usedBytes`. */
  admissionBytes: number;
  recordsMoved: number;
  longChains: number;
  lockWaits: number;
  /** One bit for each database that has keys. */
  usedDatabases: number;
  /** The number of compressed values, and the bytes that compression saves. */
  compressedValues: number;
  compressedSavedBytes: number;
  /** The number of hashes that share their names, and the bytes that those names would take in them. */
  packedRows: number;
  sharedNameBytes: number;
  schemas: number;
  schemaBytes: number;
}

export interface DiskTotals {
  /** The number of all keys, including those whose values are in memory. */
  entries: number;
  /** The number and size of the values on disk. */
  values: number;
  valueBytes: number;
  /** The memory that the keys of those values take. */
  keyBytes: number;
}

export function diskTotals(shards: readonly Shard[]): DiskTotals {
  const sum = (word: number) => shards.reduce((total, { words }) => total + words[word], 0);
  return {
    entries: sum(L.ENTRIES) - sum(L.FLUSHED_KEYS),
    values: sum(L.DISK_VALUES),
    valueBytes: sum(L.DISK_VALUE_KIB) * 1024 + sum(L.DISK_VALUE_REST),
    keyBytes: sum(L.DISK_KEY_UNITS) * 8,
  };
}

export function bytesOf(shard: Shard, ref: number): number {
  const index = shard.words[L.INDEX_UNITS] * L.ACCOUNT_UNIT_BYTES /
    Math.max(1, shard.words[L.ENTRIES]);
  return entryBytes(shard, ref) + Math.round(Math.min(index, L.BUCKET_WORDS * 4));
}

export function entryCounts(
  shards: readonly Shard[],
  database: number,
  slots: SlotMask = null,
): { entries: number; expiring: number } {
  let count = 0, expiring = 0;
  for (let i = 0; i < shards.length; i++) {
    const { words } = shards[i];
    count += loadAcquire(words, L.DB_ENTRIES + database);
    expiring += loadAcquire(words, L.DB_EXPIRING + database);
  }
  const { slotCounts } = shards[0];
  if (slots === null || slotCounts === null || count === 0) return { entries: count, expiring };
  return sumSlotCounts(slotCounts, database, slots);
}

export function shardStats(shards: readonly Shard[]): ShardStats[] {
  return shards.map(({ words }) => ({
    entries: Math.max(0, Atomics.load(words, L.ENTRIES) - Atomics.load(words, L.FLUSHED_KEYS)),
    pageBytes: Atomics.load(words, L.PAGES_USED) * L.PAGE_BYTES,
    lockWaits: readCount(words, L.LOCK_WAITS),
    readRetries: readCount(words, L.READ_RETRIES),
  }));
}

export function totals(
  shards: readonly Shard[],
  account: Account,
  eviction: readonly EvictionState[],
): StoreTotals {
  const { banks, schemas } = shards[0];
  let residentPages = 0;
  for (let bank = 0; bank < banks.count; bank++) residentPages += banks.residentOf(bank);
  const sums: StoreTotals = {
    usedBytes: account.usedBytes,
    limitBytes: account.limitBytes,
    residentBytes: account.residentBytes,
    freePageBytes: residentPages * L.PAGE_BYTES,
    logWaitingBytes: account.logBytes,
    logWaitingBytesMax: account.logBytesMax,
    clientValueBytes: account.clientBytes,
    indexBytes: 0,
    pageBytes: 0,
    freeSlotBytes: 0,
    pinnedBlocks: 0,
    expired: 0,
    expiredActively: 0,
    expiredFields: 0,
    expiredFieldsActively: 0,
    watchedKeys: 0,
    recordsMoved: 0,
    longChains: 0,
    compressedValues: 0,
    compressedSavedBytes: 0,
    packedRows: 0,
    sharedNameBytes: 0,
    schemas: schemas.count,
    schemaBytes: schemas.usedBytes,
    lazyFreePending: 0,
    lazyFreed: 0,
    evicted: 0,
    rejected: 0,
    admitted: 0,
    admissionBytes: 0,
    lockWaits: 0,
    usedDatabases: 0,
  };
  for (const shard of shards) addShard(sums, shard);
  sums.freePageBytes -= sums.pageBytes;
  for (const { evicted, rejected, admitted } of eviction) {
    sums.evicted += evicted;
    sums.rejected += rejected;
    sums.admitted += admitted;
  }
  return sums;
}

function addShard(sums: StoreTotals, { words, counts, sketch }: Shard): void {
  sums.indexBytes += loadAcquire(words, L.INDEX_UNITS) * L.ACCOUNT_UNIT_BYTES;
  sums.pageBytes += loadAcquire(words, L.PAGES_USED) * L.PAGE_BYTES;
  sums.freeSlotBytes += loadAcquire(words, L.FREE_SLOT_UNITS) * 8;
  sums.pinnedBlocks += loadAcquire(words, L.PINNED);
  sums.expired += counts[L.EXPIRED_COUNT];
  sums.expiredActively += counts[L.EXPIRED_ACTIVELY];
  sums.expiredFields += counts[L.EXPIRED_FIELDS];
  sums.expiredFieldsActively += counts[L.EXPIRED_FIELDS_ACTIVELY];
  sums.watchedKeys += loadAcquire(words, L.WATCHED_KEYS);
  sums.recordsMoved += counts[L.RECORDS_MOVED];
  sums.longChains += counts[L.LONG_CHAINS];
  sums.compressedValues += loadAcquire(words, L.COMPRESSED);
  sums.compressedSavedBytes += loadAcquire(words, L.COMPRESSED_UNITS) * 8;
  sums.packedRows += loadAcquire(words, L.PACKED_ROWS);
  sums.sharedNameBytes += counts[L.SHARED_NAME_BYTES];
  sums.freePageBytes -= loadAcquire(words, L.PAGES_UNKEYED) * L.PAGE_BYTES;
  sums.lockWaits += readCount(words, L.LOCK_WAITS);
  sums.admissionBytes += sketchBytes(sketch);
  const lazyFreed = counts[words[L.LAZY_FREE_HEAD] === 0 ? L.LAZY_VALUES : L.LAZY_VALUES_FREED];
  sums.lazyFreed += lazyFreed;
  sums.lazyFreePending += counts[L.LAZY_VALUES] - lazyFreed + words[L.FLUSHED_KEYS];
  for (let database = 0; database < DATABASE_COUNT; database++) {
    if (loadAcquire(words, L.DB_ENTRIES + database) !== 0) sums.usedDatabases |= 1 << database;
  }
}
