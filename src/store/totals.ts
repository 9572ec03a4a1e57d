// What a store holds and what it did, in numbers: read without lock, so that those of one answer may differ by a change.
//
// What each of them gives is said in `store.ts`, through which they are called.
import type { Account } from "./memory/account.ts";
import { sketchBytes } from "./policy/frequency_sketch.ts";
import * as L from "./layout.ts";
import type { EvictionState } from "./policy/eviction_state.ts";
import type { Shard } from "./shard.ts";

export interface ShardNumbers {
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
  /** Beside `usedBytes`: what only the log holds until it has written it, and from where on writers wait for that. */
  logWaitingBytes: number;
  logWaitingBytesMax: number;
  /** Beside `usedBytes`: large values that clients are sending, or receive though they were replaced or evicted. */
  clientValueBytes: number;
  freeSlotBytes: number;
  pinnedBlocks: number;
  expired: number;
  evicted: number;
  /** Of the evicted, those that were not admitted; and entries that were, in the place of another. */
  rejected: number;
  admitted: number;
  /** What the counts of uses take, beside `usedBytes`. */
  admissionBytes: number;
  recordsMoved: number;
  longChains: number;
  /** Values that lie compressed, and the bytes by which they are shorter so. */
  compressedValues: number;
  compressedSavedBytes: number;
}

export function entryCounts(
  shards: readonly Shard[],
  database: number,
): { entries: number; expiring: number } {
  let count = 0, expiring = 0;
  for (const shard of shards) {
    count += Atomics.load(shard.words, L.DB_ENTRIES + database);
    expiring += Atomics.load(shard.words, L.DB_EXPIRING + database);
  }
  return { entries: count, expiring };
}

export function shardNumbers(shards: readonly Shard[]): ShardNumbers[] {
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
  const sum = (word: number) => shards.reduce((total, s) => total + Atomics.load(s.words, word), 0);
  return {
    usedBytes: account.usedBytes,
    limitBytes: account.limitBytes,
    indexBytes: sum(L.INDEX_UNITS) * L.ACCOUNT_UNIT_BYTES,
    pageBytes: sum(L.PAGES_USED) * L.PAGE_BYTES,
    freePageBytes: (residentPages - sum(L.PAGES_USED) - sum(L.PAGES_ASIDE)) * L.PAGE_BYTES,
    logWaitingBytes: account.logBytes,
    logWaitingBytesMax: account.logBytesMax,
    clientValueBytes: account.clientBytes,
    freeSlotBytes: sum(L.FREE_SLOT_UNITS) * 8,
    pinnedBlocks: sum(L.PINNED),
    expired: sum(L.EXPIRED_COUNT),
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
