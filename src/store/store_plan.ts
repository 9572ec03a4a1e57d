// Store sizing: the number of shards and banks, and the address space that each reserves.
import { GATHERED_VALUE_BYTES_MIN } from "../limits.ts";

export interface StoreSizing {
  readonly maxmemoryBytes: number;
  readonly maxValueBytes: number;
  /** Size of the files to be loaded. All of their data has to fit, whatever the limit is. */
  readonly loadBytes?: number;
  /** Threads that serve clients. The default is 4. */
  readonly workerCount?: number;
  /** Reserves for `maxmemoryBytes` and its headroom only, not for raising the limit later. */
  readonly isCompact?: boolean;
  /**
   * An internal table of names. It needs no headroom, and has no scripts, search indexes, blocked
   * clients or leases.
   */
  readonly isKeysOnly?: boolean;
  /** Overrides the computed number of shards. A power of two. */
  readonly shardCount?: number;
}

export interface StorePlan {
  /** A power of two. */
  readonly shardCount: number;
  /** A power of two. */
  readonly bankBytes: number;
  readonly bankCount: number;
  /** Banks that hold the records of shards; the others hold only large values. */
  readonly homeCount: number;
  /** Each shard's index has one bucket per 128 of these bytes. A power of two. */
  readonly reachBytes: number;
}

/**
 * Enough shards to keep lock contention low for a few workers. With more workers, there are 4
 * shards per worker.
 */
const BASE_SHARDS = 16;
const SHARDS_PER_WORKER = 4;
/** Up to BASE_SHARDS, each worker after the first adds this many shards. */
const SHARDS_PER_FURTHER_WORKER = 8;
/**
 * Each shard has a half-empty page for each of the 23 size classes from 1 to 8 KiB. With 16 shards,
 * a cache of 64 MiB took 1.31 times the size of such values. With 2 shards it takes 1.10 times. So
 * a shard gets at least this much of the limit.
 */
const LIMIT_PER_SHARD = 2 ** 25;
/**
 * A shard's minimum share of the limit if there are several workers, which would contend if there
 * were too few shards.
 */
const LIMIT_PER_SHARD_SHARED = 2 ** 23;
const BANK_BYTES_MAX = 2 ** 30;
const BANK_BYTES_MIN = 2 ** 22;
/** Half a bank, so that the limit can be doubled later. */
const LIMIT_PER_BANK = 2 ** 29;
/** The smallest keys take twice as much in memory as on disk. */
const LOADED_SIZE_FACTOR = 2;
/** The banks hold the doubled limit, and the limit once more for buffers of clients and the WAL. */
const RESERVE_FACTOR = 3;
/** The index of a shard covers twice the shard's share of the home banks. */
const INDEX_SHARE_FACTOR = 2;
/**
 * With the smallest records, of 16 bytes, the buckets take 55 % of the limit. Buckets take half of
 * `reachBytes`: 64 bytes for every 128.
 */
const REACH_PER_LIMIT = 1.15;
/**
 * A compact plan spreads shards over any number of banks. With this many per bank, at most a fifth
 * is wasted.
 */
const SHARDS_PER_COMPACT_BANK = 4;
/**
 * The fraction by which scripts and transactions may exceed the limit, since they cannot stop
 * halfway.
 */
const OVERDRAFT_FRACTION = 1 / 4;
const OVERDRAFT_BYTES_MAX = 2 ** 30;
/**
 * The fraction of the limit added for values that only clients or the WAL hold, and for unevenly
 * filled banks.
 */
const SLACK_FRACTION = 1 / 8;

/**
 * Returns how far keys can exceed `maxmemoryBytes`, in any plan, before the reservation is full.
 */
export function overdraftBytes(maxmemoryBytes: number): number {
  return Math.min(OVERDRAFT_BYTES_MAX, maxmemoryBytes * OVERDRAFT_FRACTION);
}

export function planStore(sizing: StoreSizing): StorePlan {
  if (sizing.isKeysOnly === true) return compactPlan(sizing, sizing.maxmemoryBytes, 0);
  if (sizing.isCompact !== true) return growablePlan(sizing);
  const { maxmemoryBytes, loadBytes = 0 } = sizing;
  return compactPlan(
    sizing,
    Math.max(maxmemoryBytes + overdraftBytes(maxmemoryBytes), loadBytes * LOADED_SIZE_FACTOR),
    maxmemoryBytes * SLACK_FRACTION + largestValueBytes(sizing),
  );
}

/** Returns how many bytes of keys the plan is sized for, and how many it can hold at most. */
export function keyCapacity(sizing: StoreSizing): { plannedBytes: number; capacityBytes: number } {
  const { maxmemoryBytes, loadBytes = 0, isCompact } = sizing,
    { homeCount, bankBytes } = planStore(sizing);
  const capacityBytes = isCompact
    ? Math.max(maxmemoryBytes + overdraftBytes(maxmemoryBytes), loadBytes * LOADED_SIZE_FACTOR)
    : homeCount * bankBytes * (1 - SLACK_FRACTION);
  return {
    plannedBytes: Math.max(maxmemoryBytes, Math.min(loadBytes, capacityBytes / 2)),
    capacityBytes,
  };
}

/** Plans enough address space for the limit to be doubled. */
function growablePlan(sizing: StoreSizing): StorePlan {
  const { maxmemoryBytes, loadBytes = 0 } = sizing, loadedBytes = loadBytes * LOADED_SIZE_FACTOR;
  const shardCount = sizing.shardCount ?? shardCountFor(sizing);
  const banksWanted = Math.max(maxmemoryBytes / LIMIT_PER_BANK, loadedBytes / BANK_BYTES_MAX, 1);
  const homeCount = Math.min(shardCount, powerOfTwo(banksWanted));
  // One value being received, and its copy in the WAL.
  const wanted = maxmemoryBytes * RESERVE_FACTOR + largestValueBytes(sizing) * 2;
  const bankBytes = bankBytesFor(Math.max(wanted, loadedBytes));
  const forLargeValues = Math.min(
    homeCount,
    Math.max(1, Math.ceil(wanted / bankBytes) - homeCount),
  );
  const bankCount = homeCount + (bankBytes === BANK_BYTES_MAX ? forLargeValues : 0);
  const share = bankBytes * homeCount * INDEX_SHARE_FACTOR / shardCount;
  const reachBytes = Math.min(bankBytes, bankBytesFor(share));
  return { shardCount, bankBytes, bankCount, homeCount, reachBytes };
}

function compactPlan(sizing: StoreSizing, keyBytes: number, slackBytes: number): StorePlan {
  const wanted = keyBytes + slackBytes;
  const bankBytes = bankBytesFor(wanted), banksWanted = wanted / bankBytes;
  const forBanks = banksWanted > 1 ? powerOfTwo(banksWanted * SHARDS_PER_COMPACT_BANK) : 1;
  const shardCount = sizing.shardCount ?? Math.max(shardCountFor(sizing), forBanks);
  const shardsPerBank = Math.max(1, Math.floor(shardCount / banksWanted));
  const homeCount = Math.ceil(shardCount / shardsPerBank);
  const reachBytes = bankBytesFor(keyBytes * REACH_PER_LIMIT / shardCount);
  return { shardCount, bankBytes, bankCount: homeCount, homeCount, reachBytes };
}

function shardCountFor({ maxmemoryBytes, loadBytes = 0, workerCount = 4 }: StoreSizing): number {
  const forWorkers = Math.min(
    (workerCount - 1) * SHARDS_PER_FURTHER_WORKER,
    Math.max(BASE_SHARDS, workerCount * SHARDS_PER_WORKER),
    maxmemoryBytes / LIMIT_PER_SHARD_SHARED,
  );
  const forData = Math.max(
    maxmemoryBytes / LIMIT_PER_SHARD,
    loadBytes * LOADED_SIZE_FACTOR / BANK_BYTES_MAX,
  );
  const forBanks = Math.floor(maxmemoryBytes / LIMIT_PER_BANK) + 1;
  return powerOfTwo(Math.max(forWorkers, Math.min(BASE_SHARDS, forData), forBanks));
}

/** Returns the size of the largest value that could be stored. */
function largestValueBytes({ maxValueBytes, maxmemoryBytes }: StoreSizing): number {
  return Math.min(maxValueBytes, Math.max(maxmemoryBytes, GATHERED_VALUE_BYTES_MIN));
}

function bankBytesFor(wantedBytes: number): number {
  return Math.min(BANK_BYTES_MAX, Math.max(BANK_BYTES_MIN, powerOfTwo(wantedBytes)));
}

export function powerOfTwo(atLeast: number): number {
  return 2 ** Math.ceil(Math.log2(atLeast));
}
