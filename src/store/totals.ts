// Store statistics. They are read without locks, so the figures in one result may not be from the
// same instant.
//
// The functions are documented in `store.ts`, through which they are called.
import { loadAcquire } from "../runtime/seqlock.ts";
import type { Account } from "./memory/account.ts";
import { sketchBytes } from "./policy/frequency_sketch.ts";
import * as L from "./layout.ts";
import type { EvictionState } from "./policy/eviction_state.ts";
import type { Shard } from "./shard.ts";
import { type SlotMask, sumSlotCounts } from "./slot_counts.ts";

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
  /** The number of deleted values that await lazy freeing. */
  lazyFreePending: number;
  /** The number of deleted values that have been freed lazily. */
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
  /** The number of compressed values, and the bytes that compression saves. */
  compressedValues: number;
  compressedSavedBytes: number;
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
    entries: Atomics.load(words, L.ENTRIES),
    pageBytes: Atomics.load(words, L.PAGES_USED) * L.PAGE_BYTES,
    lockWaits: Atomics.load(words, L.LOCK_WAITS) >>> 0,
    readRetries: Atomics.load(words, L.READ_RETRIES) >>> 0,
  }));
}

export function totals(
  shards: readonly Shard[],
  account: Account,
  eviction: readonly EvictionState[],
): StoreTotals {
  const { banks } = shards[0];
  let residentPages = 0;
  for (let bank = 0; bank < banks.count; bank++) residentPages += banks.residentOf(bank);
  const sum = (word: number) => shards.reduce((total, s) => total + loadAcquire(s.words, word), 0);
  const lazyFreed = shards.reduce(
    (total, { words }) =>
      total + words[words[L.LAZY_FREE_HEAD] === 0 ? L.LAZY_VALUES : L.LAZY_VALUES_FREED],
    0,
  );
  return {
    usedBytes: account.usedBytes,
    limitBytes: account.limitBytes,
    indexBytes: sum(L.INDEX_UNITS) * L.ACCOUNT_UNIT_BYTES,
    pageBytes: sum(L.PAGES_USED) * L.PAGE_BYTES,
    freePageBytes: (residentPages - sum(L.PAGES_USED) - sum(L.PAGES_UNKEYED)) * L.PAGE_BYTES,
    logWaitingBytes: account.logBytes,
    logWaitingBytesMax: account.logBytesMax,
    clientValueBytes: account.clientBytes,
    freeSlotBytes: sum(L.FREE_SLOT_UNITS) * 8,
    pinnedBlocks: sum(L.PINNED),
    expired: sum(L.EXPIRED_COUNT),
    expiredActively: sum(L.EXPIRED_ACTIVELY),
    expiredFields: sum(L.EXPIRED_FIELDS),
    expiredFieldsActively: sum(L.EXPIRED_FIELDS_ACTIVELY),
    watchedKeys: sum(L.WATCHED_KEYS),
    lazyFreePending: sum(L.LAZY_VALUES) - lazyFreed,
    lazyFreed,
    evicted: eviction.reduce((total, { evicted }) => total + evicted, 0),
    rejected: eviction.reduce((total, { rejected }) => total + rejected, 0),
    admitted: eviction.reduce((total, { admitted }) => total + admitted, 0),
    admissionBytes: shards.reduce((total, { sketch }) => total + sketchBytes(sketch), 0),
    recordsMoved: sum(L.RECORDS_MOVED),
    longChains: sum(L.LONG_CHAINS),
    compressedValues: sum(L.COMPRESSED),
    compressedSavedBytes: sum(L.COMPRESSED_UNITS) * 8,
  };
}
