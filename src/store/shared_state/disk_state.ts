// The disk cache's state in shared memory: its ring, the signals between threads, and its counters.
//
// Positions grow without wrapping, and two that differ by the capacity share an offset in the file.
// Invariant: `head <= writableEnd`, so nothing is overwritten while a key refers to it.
//
//   swept       tail        carried      planned            head   writableEnd = swept + capacity
//   ──┼──────────┼─────────────┼────────────┼────────────────┼────────┼──
//     │ evicting │ left behind │  carrying  │ values of keys │  free  │

import { ACCOUNT_UNIT_BYTES } from "../layout.ts";
import type { Account } from "../memory/account.ts";
import { DISK_VALUE_FRACTION_MAX } from "../../limits.ts";

export const DISK_STATUSES = ["off", "ok", "failed", "write-limit", "full"] as const;
export type DiskStatus = typeof DISK_STATUSES[number];

/**
 * Why a key was evicted although the disk cache is on. The first three causes apply to keys whose
 * value was still in memory, and the last three to values that the disk cache does not take.
 */
export const DISK_EVICTION_CAUSES = [
  "disk_behind",
  "disk_failed",
  "write_limit",
  "disk_full",
  "memory_full",
  "read_failed",
  "not_loaded",
  "startup",
  "too_small",
  "too_large",
  "not_string",
] as const;
export type DiskEvictionCause = typeof DISK_EVICTION_CAUSES[number];

const COUNTERS = [
  ...DISK_EVICTION_CAUSES,
  "hits",
  "demotions",
  "promotions",
  "storedBytes",
  "writtenBytes",
  "carriedBytes",
  "readBytes",
  "readNs",

  "writeErrors",
  "writeWaits",
] as const;
export type DiskCounter = typeof COUNTERS[number];

/** Which keys the evictor takes first. A candidate is a string in memory that could move to disk. */
export const ANY_IN_MEMORY = 0, ONLY_CANDIDATES = 1, NO_CANDIDATES = 2;

export interface DiskOptions {
  /** The size of the ring: a multiple of the sector size, or 0 if the file could not be opened. */
  readonly capacityBytes: number;
  readonly valueBytesMin: number;
  /** The size of the file system, or 0 if it is unknown. */
  readonly driveBytes: number;
  /** How the file has grown, if it has. See `DiskState.growth`. */
  readonly growth?: readonly number[];
}

const REGION_COUNT = 32;

/**
 * The size of the reserve, which is the free memory below which writes wait for the disk. It is a
 * fraction of `maxmemory` within bounds, and is enough for a group of short writes.
 */
const RESERVE_FRACTION = 1 / 32, RESERVE_BYTES_MIN = 2 ** 20, RESERVE_FRACTION_MAX = 1 / 8;
const LOG_INTERVAL_MS = 60_000;
const VICTIM_SAMPLE_BITS = 8;
const LATENCY_BUCKETS = 1024;
const RECENT_READ_SLOTS = 65_536;

// Indexes into `#numbers`. Each number has one writer, except the demand, whose lost updates are
// harmless because they are repeated.
const CAPACITY_AT = 0,
  VALUE_BYTES_MIN_AT = 1,
  DRIVE_BYTES_AT = 2,
  HEAD_AT = 3,
  TAIL_AT = 4,
  READY_UNTIL_AT = 5,
  DEMAND_AT = 6;
const WRITTEN_EVER_AT = 7, READ_LOG_TIME_AT = 8, SLOW_LOG_TIME_AT = 9;
const CARRIED_AT = 10, PLANNED_AT = 11, GROWTH_LENGTH_AT = 12, NUMBER_COUNT = 16;
// Indexes into `#signals`.
const STATUS_AT = 0,
  VICTIMS_AT = 1,
  IS_ASLEEP_AT = 2,
  PROGRESS_AT = 3,
  TAIL_MOVES_AT = 4,
  TRANSIT_AT = 5,
  CLAIMED_AT = 6,
  VICTIMS_RETURN_AT = 7,
  SIGNAL_COUNT = 16;

export function createDiskMemory(shardCount: number, options?: DiskOptions): SharedArrayBuffer {
  const growth = options?.growth ?? [];
  const sharedBytes =
    (NUMBER_COUNT + growth.length + shardCount * 2 + COUNTERS.length + LATENCY_BUCKETS) * 8;
  const memory = new SharedArrayBuffer(
    sharedBytes + (SIGNAL_COUNT + 2 ** VICTIM_SAMPLE_BITS) * 4 +
      (options === undefined ? 0 : RECENT_READ_SLOTS * 8),
  );
  if (options === undefined) return memory;
  new Float64Array(memory).set([options.capacityBytes, options.valueBytesMin, options.driveBytes]);
  new Float64Array(memory)[GROWTH_LENGTH_AT] = growth.length;
  const state = new DiskState(memory, shardCount);
  state.growth.set(growth);
  state.status = state.isOn ? "ok" : "failed";
  // The disk thread may start after the first writes.
  if (state.isOn) state.readyUntilMs = Infinity;
  return memory;
}

export class DiskState {
  readonly isOn: boolean;
  readonly capacityBytes: number;
  readonly regionBytes: number;
  readonly valueBytesMin: number;
  readonly valueBytesMax: number;
  readonly driveBytes: number;
  /**
   * For each shard, the ring position below which all keys with values on disk have been evicted.
   */
  readonly swept: Float64Array;
  /**
   * For each shard, the highest ring position at which the value of a loaded key ends. Guarded by
   * that shard's lock.
   */
  readonly loadedEnds: Float64Array;
  /**
   * Two numbers for each time that the file has grown, the latest first: its capacity before, and
   * the head at that time. The latest head is −1 until the new space is first written.
   */
  readonly growth: Float64Array;
  /** The hashes of some evicted keys that could not move to disk. A free slot is 0. */
  readonly victimSample: Int32Array;
  /** The histogram of read latency. */
  readonly latency: BigInt64Array;
  readonly #numbers: Float64Array;
  readonly #counters: BigInt64Array;
  readonly #signals: Int32Array;
  /**
   * A hash table of recently read values, with two words each: a tag made from the value's
   * position, and the total KiB that had been read from disk by then.
   */
  readonly #recentReads: Int32Array;
  /** This thread's part of the claimed memory. */
  #claimedUnits = 0;

  constructor(memory: SharedArrayBuffer, shardCount: number) {
    let end = 0;
    const next = (bytes: number) => (end += bytes) - bytes;
    this.#numbers = new Float64Array(memory, next(NUMBER_COUNT * 8), NUMBER_COUNT);
    const growthLength = this.#numbers[GROWTH_LENGTH_AT];
    this.growth = new Float64Array(memory, next(growthLength * 8), growthLength);
    this.swept = new Float64Array(memory, next(shardCount * 8), shardCount);
    this.loadedEnds = new Float64Array(memory, next(shardCount * 8), shardCount);
    this.#counters = new BigInt64Array(memory, next(COUNTERS.length * 8), COUNTERS.length);
    this.latency = new BigInt64Array(memory, next(LATENCY_BUCKETS * 8), LATENCY_BUCKETS);
    this.#signals = new Int32Array(memory, next(SIGNAL_COUNT * 4), SIGNAL_COUNT);
    this.victimSample = new Int32Array(
      memory,
      next(2 ** VICTIM_SAMPLE_BITS * 4),
      2 ** VICTIM_SAMPLE_BITS,
    );
    this.#recentReads = new Int32Array(memory, end);
    this.capacityBytes = this.#numbers[CAPACITY_AT];
    this.isOn = this.capacityBytes > 0;
    this.regionBytes = this.capacityBytes / REGION_COUNT;
    this.valueBytesMin = this.#numbers[VALUE_BYTES_MIN_AT];
    this.valueBytesMax = this.capacityBytes * DISK_VALUE_FRACTION_MAX;
    this.driveBytes = this.#numbers[DRIVE_BYTES_AT] || this.capacityBytes;
  }

  get status(): DiskStatus {
    return DISK_STATUSES[Atomics.load(this.#signals, STATUS_AT)];
  }
  set status(status: DiskStatus) {
    Atomics.store(this.#signals, STATUS_AT, DISK_STATUSES.indexOf(status));
  }

  get victims(): number {
    return this.#signals[VICTIMS_AT];
  }
  set victims(victims: number) {
    this.#signals[VICTIMS_AT] = victims;
  }

  /** Whether clients store the keys of `victimSample` again, so that more memory would give hits. */
  get doVictimsReturn(): boolean {
    return this.#signals[VICTIMS_RETURN_AT] !== 0;
  }
  set doVictimsReturn(doReturn: boolean) {
    this.#signals[VICTIMS_RETURN_AT] = Number(doReturn);
  }

  countEviction(cause: DiskEvictionCause, hash: number): void {
    this.count(cause);
    if (cause === "too_small" || cause === "not_string") {
      this.victimSample[hash >>> (32 - VICTIM_SAMPLE_BITS)] ||= hash;
    }
  }

  // ---- the ring ---------------------------------------------------------------------------------

  get head(): number {
    return this.#numbers[HEAD_AT];
  }
  set head(position: number) {
    this.#numbers[HEAD_AT] = position;
  }

  get tail(): number {
    return this.#numbers[TAIL_AT];
  }

  /** Values below this position have been left behind, and are evicted next. */
  get carried(): number {
    return Math.max(this.tail, this.#numbers[CARRIED_AT]);
  }
  set carried(position: number) {
    this.#numbers[CARRIED_AT] = position;
  }

  /** No key may start to depend on a value below this position, or it would not be carried forward. */
  get planned(): number {
    return Math.max(this.tail, this.#numbers[PLANNED_AT]);
  }
  set planned(position: number) {
    this.#numbers[PLANNED_AT] = position;
  }

  get writableEnd(): number {
    return Math.min(...this.swept) + this.capacityBytes;
  }

  /**
   * Returns the position below which values must be evicted, so that half a region stays free
   * ahead of `head`.
   */
  tailFor(head: number): number {
    return Math.max(0, Math.ceil(head / this.regionBytes + 1 / 2) - REGION_COUNT) *
      this.regionBytes;
  }

  /** Asks the workers to evict the keys whose values are below `position`. */
  raiseTail(position: number): void {
    if (position <= this.tail) return;
    this.#numbers[TAIL_AT] = position;
    this.#signal(TAIL_MOVES_AT);
  }

  /** Resolves at once if the tail is above `position`, and otherwise when the tail next moves. */
  async tailAbove(position: number): Promise<void> {
    const moves = Atomics.load(this.#signals, TAIL_MOVES_AT);
    if (this.tail <= position) await Atomics.waitAsync(this.#signals, TAIL_MOVES_AT, moves).value;
  }

  // ---- writers and the disk thread --------------------------------------------------------------

  /**
   * The time until which writes that lack memory wait for the disk thread instead of evicting. If
   * it has passed, the disk is too slow. It is 0 if the disk thread cannot free memory for another
   * reason.
   */
  get readyUntilMs(): number {
    return this.#numbers[READY_UNTIL_AT];
  }
  set readyUntilMs(atMs: number) {
    this.#numbers[READY_UNTIL_AT] = atMs;
    this.#signal(PROGRESS_AT);
  }

  /**
   * The size of the largest recent write. The disk thread keeps this much memory free in addition
   * to the reserves.
   */
  get demandBytes(): number {
    return this.#numbers[DEMAND_AT];
  }
  set demandBytes(bytes: number) {
    this.#numbers[DEMAND_AT] = bytes;
  }

  /**
   * The size of the values in transit, in units of the account: the blocks that the disk thread has
   * pinned, and the copies that unfinished commands have read from disk.
   */
  get transitUnits(): number {
    return Atomics.load(this.#signals, TRANSIT_AT);
  }

  /** Adds (1) or removes (−1) `bytes` in transit. */
  countTransit(bytes: number, sign: 1 | -1): void {
    Atomics.add(this.#signals, TRANSIT_AT, sign * Math.ceil(bytes / ACCOUNT_UNIT_BYTES));
  }

  reserveBytes({ limitBytes }: Account): number {
    const bytes = Math.max(limitBytes * RESERVE_FRACTION, RESERVE_BYTES_MIN);
    return Math.min(bytes, limitBytes * RESERVE_FRACTION_MAX);
  }

  /**
   * Whether the free memory is at least `reserves * reserveBytes() + bytes`. The disk thread keeps
   * two reserves free.
   */
  hasRoom(account: Account, reserves: number, bytes: number): boolean {
    const wantedBytes = this.reserveBytes(account) * reserves + bytes;
    const othersUnits = Atomics.load(this.#signals, CLAIMED_AT) - this.#claimedUnits;
    return account.hasRoom(Math.ceil(wantedBytes / ACCOUNT_UNIT_BYTES) + othersUnits);
  }

  /** Sets the free memory that this thread is about to use, so that no other one counts on it. */
  claim(bytes: number): void {
    const units = Math.floor(bytes / ACCOUNT_UNIT_BYTES);
    if (units !== this.#claimedUnits) {
      Atomics.add(this.#signals, CLAIMED_AT, units - this.#claimedUnits);
    }
    this.#claimedUnits = units;
  }

  /** Blocks the disk thread until `wake()` or the timeout. */
  sleep(timeoutMs: number): void {
    Atomics.store(this.#signals, IS_ASLEEP_AT, 1);
    Atomics.wait(this.#signals, IS_ASLEEP_AT, 1, timeoutMs);
    Atomics.store(this.#signals, IS_ASLEEP_AT, 0);
  }

  wake(): void {
    if (this.#signals[IS_ASLEEP_AT] === 0) return;
    Atomics.store(this.#signals, IS_ASLEEP_AT, 0);
    Atomics.notify(this.#signals, IS_ASLEEP_AT);
  }

  /** Resolves after the disk thread's next step, or the timeout. */
  async progressed(timeoutMs: number): Promise<void> {
    const signals = this.#signals;
    await Atomics.waitAsync(signals, PROGRESS_AT, Atomics.load(signals, PROGRESS_AT), timeoutMs)
      .value;
  }

  #signal(word: number): void {
    Atomics.add(this.#signals, word, 1);
    Atomics.notify(this.#signals, word);
  }

  // ---- reads and statistics ---------------------------------------------------------------------

  /**
   * Records a read of the value at `position`. Returns whether that value was also among the last
   * `windowBytes` read from disk. The answer may be wrong after a collision or a race, which is
   * harmless.
   */
  isReadAgain(position: number, windowBytes: number): boolean {
    const recent = this.#recentReads, tag = (position / 8 + 1) | 0;
    const at = (Math.imul(tag, 0x9e3779b1) >>> 16) * 2;
    const readKib = (this.counter("readBytes") / 1024) | 0;
    const isAgain = recent[at] === tag && (readKib - recent[at + 1]) >>> 0 <= windowBytes / 1024;
    recent[at] = tag;
    recent[at + 1] = readKib;
    return isAgain;
  }

  /**
   * Returns whether the problem may be logged now. That is true once a minute per problem across
   * all threads, or more often if they race.
   */
  takeLogTurn(problem: "read" | "slow", nowMs: number): boolean {
    const at = problem === "read" ? READ_LOG_TIME_AT : SLOW_LOG_TIME_AT;
    if (nowMs - this.#numbers[at] < LOG_INTERVAL_MS) return false;
    this.#numbers[at] = nowMs;
    return true;
  }

  count(name: DiskCounter, amount = 1): void {
    Atomics.add(this.#counters, COUNTERS.indexOf(name), BigInt(amount));
    if (name === "writtenBytes") this.#numbers[WRITTEN_EVER_AT] += amount;
  }

  counter(name: DiskCounter): number {
    return Number(Atomics.load(this.#counters, COUNTERS.indexOf(name)));
  }

  /** The bytes written since startup. `resetCounters()` does not reset this count. */
  get writtenBytesEver(): number {
    return this.#numbers[WRITTEN_EVER_AT];
  }

  resetCounters(): void {
    this.#counters.fill(0n);
    this.latency.fill(0n);
  }
}
