// Memory accounting for all shards, in units of 4 KiB.
//
// In addition to keys, it tracks memory that eviction would not free. If too much is held in blocks
// that only the WAL needs, writers wait.
//
// Blocks that clients are sending or receiving, unused index memory and the WAL's ring count as
// used once they exceed a sixteenth of the limit. They take at most half of the limit from keys, so
// that one slow reader cannot empty the cache. If clients hold more than the limit, keys are
// evicted further, to keep the total below 1.5 times the limit.
import {
  LOG_HELD_BYTES_MAX,
  LOG_HELD_BYTES_MIN,
  LOG_HELD_PART,
  WAL_UNWRITTEN_PART,
} from "../../limits.ts";
import {
  ACCOUNT_CAPACITY,
  ACCOUNT_CLIENTS,
  ACCOUNT_IDLE,
  ACCOUNT_LENT,
  ACCOUNT_LIMIT,
  ACCOUNT_LOADED,
  ACCOUNT_PLANNED,
  ACCOUNT_REPLACED,
  ACCOUNT_RESIDENT,
  ACCOUNT_RING,
  ACCOUNT_TABLE_FILES,
  ACCOUNT_UNIT_BYTES,
  ACCOUNT_UNKEYED_MAX,
  ACCOUNT_UNWRITTEN,
  ACCOUNT_UNWRITTEN_MAX,
  ACCOUNT_USED,
  ACCOUNT_WAL,
  ACCOUNT_WAL_MAX,
} from "../layout.ts";
import { loadAcquire } from "../../runtime/seqlock.ts";

/**
 * The fraction of the limit that memory other than keys may take without counting as used. It is
 * small because the process should stay within 1.25 times the limit, and buffers, compiled code and
 * the C library already add 20 to 40 MB.
 */
const OVERHEAD_FRACTION = 1 / 16;
/**
 * Memory held for clients can reduce the keys' share to `limit >>> KEYS_SHARE_SHIFT`, which is half
 * of the limit.
 */
const KEYS_SHARE_SHIFT = 1;
/**
 * To make room for values that clients are sending, keys may be evicted until they take
 * `limit >>> KEYS_SHARE_RECEIVING_SHIFT`, which is a quarter of the limit.
 */
const KEYS_SHARE_RECEIVING_SHIFT = 2;

/**
 * The minimum size of the overdraft. The overdraft is the memory beyond the limit that commands may
 * use if they cannot stop halfway. Its size is the limit or this minimum, whichever is larger, but
 * no more than the reserved address space can hold.
 */
const OVERDRAFT_UNITS_MIN = 2 ** 26 / ACCOUNT_UNIT_BYTES;

/** Values of `Account.overdraft`, in eighths of the overdraft. Most commands get none of it. */
export const NO_OVERDRAFT = 0;
/** The eighths of the overdraft that scripts and transactions may use. */
export const ATOMIC_OVERDRAFT = 7;
/** Commands that drain the cache may use all of it, so they work when nothing else does. */
export const DRAINING_OVERDRAFT = 8;
/**
 * A script or transaction may start only if it stays below this many eighths of the overdraft. The
 * rest of the overdraft is its safety margin.
 */
const START_EIGHTHS_MAX = 4;

export class Account {
  /**
   * How far this thread's allocations may exceed the limit, as one of the `_OVERDRAFT` constants.
   */
  overdraft: number = NO_OVERDRAFT;
  /** The client memory that does not lower this thread's limit, in units. */
  ignoredClientUnits = 0;
  /** How far this thread may exceed the limit while it evicts for a write. See `backlogUnits`. */
  toleratedUnits = 0;
  /** Frees one resident version of a table, or returns false. Only workers set it. */
  releaseResident: () => boolean = () => false;
  readonly #words: Int32Array<SharedArrayBuffer>;
  /**
   * This thread's reservation, in units. It already counts as used, so no other thread can take it.
   */
  #reservedUnits = 0;
  /** The units that this thread has taken since `beginLoan()`, or −1 outside a loan. */
  #lentUnits = -1;
  /** The units of this thread's `advance()`. */
  #advancedUnits = 0;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Int32Array(memory);
  }

  /** Counts `units` as used. Returns false and changes nothing if that would exceed the limit. */
  take(units: number): boolean {
    // During a loan, raise the limit first, so that no other thread evicts because of this
    // allocation.
    if (this.#lentUnits >= 0 && this.hasRoom(units)) this.#lend(units);
    if (!this.reserve(units)) return false;
    this.#reservedUnits -= units;
    return true;
  }

  /** Whether `units` more would be within the limit. */
  hasRoom(units: number): boolean {
    return this.#allows(loadAcquire(this.#words, ACCOUNT_USED) - this.#reservedUnits + units);
  }

  /** Whether `usedUnits` is within this thread's limit, which is never below `#limit()`. */
  #allows(usedUnits: number): boolean {
    return usedUnits <= this.#limit() || usedUnits <= this.#threadLimit();
  }

  /** Returns the bytes to free before `units` more are within the limit. */
  missingBytes(units: number): number {
    return this.usedBytes +
      (units - this.#reservedUnits - this.#threadLimit()) * ACCOUNT_UNIT_BYTES;
  }

  /**
   * Guarantees that this thread can `take()` at least `units` until `endReserve()`. Returns false
   * if the limit does not allow it.
   */
  reserve(units: number): boolean {
    const words = this.#words, more = units - this.#reservedUnits;
    if (more <= 0) return true;
    // Check before adding, because a failed addition briefly denies memory to other threads.
    if (!this.hasRoom(units)) return false;
    if (!this.#allows(Atomics.add(words, ACCOUNT_USED, more) + more)) {
      Atomics.sub(words, ACCOUNT_USED, more);
      return false;
    }
    this.#reservedUnits = units;
    return true;
  }

  /** Like `reserve()`, but ignores the limit. */
  forceReserve(units: number): void {
    if (units <= this.#reservedUnits) return;
    this.force(units - this.#reservedUnits);
    this.#reservedUnits = units;
  }

  /** Releases the rest of the reservation. */
  endReserve(): void {
    if (this.#reservedUnits > 0) this.give(this.#reservedUnits);
    this.#reservedUnits = 0;
  }

  /** Subtracts `units` from the used memory. */
  give(units: number): void {
    Atomics.sub(this.#words, ACCOUNT_USED, units);
  }

  /**
   * Takes or returns units regardless of the limit: for index growth, which cannot fail midway, and
   * for expiry.
   */
  force(units: number): void {
    Atomics.add(this.#words, ACCOUNT_USED, units);
  }

  get usedBytes(): number {
    return Atomics.load(this.#words, ACCOUNT_USED) * ACCOUNT_UNIT_BYTES;
  }

  get limitBytes(): number {
    return Atomics.load(this.#words, ACCOUNT_LIMIT) * ACCOUNT_UNIT_BYTES;
  }

  /**
   * Sets `maxmemory`. If the new limit is below the used memory, nothing can be stored until enough
   * is deleted.
   */
  set limitBytes(bytes: number) {
    const logBytesMax = Math.max(
      LOG_HELD_BYTES_MIN,
      Math.min(LOG_HELD_BYTES_MAX, bytes * LOG_HELD_PART),
    );
    const unwrittenBytesMax = Math.max(LOG_HELD_BYTES_MIN, bytes * WAL_UNWRITTEN_PART);
    const set = (word: number, to: number) =>
      Atomics.store(this.#words, word, Math.floor(to / ACCOUNT_UNIT_BYTES));
    set(ACCOUNT_WAL_MAX, logBytesMax);
    set(ACCOUNT_UNWRITTEN_MAX, unwrittenBytesMax);
    set(ACCOUNT_UNKEYED_MAX, Math.max(0, bytes * OVERHEAD_FRACTION - this.#ringBytes));
    const keptBytes = Math.min(this.usedBytes, this.limitBytes);
    if (keptBytes > Atomics.load(this.#words, ACCOUNT_PLANNED) * ACCOUNT_UNIT_BYTES) {
      set(ACCOUNT_PLANNED, keptBytes);
    }
    set(ACCOUNT_LIMIT, bytes);
  }

  /**
   * Whether the store holds no more than it loaded, and that is within 1/16 of the limit. After a
   * restart, keys fall into other shards and pages, which is no reason to evict any of them.
   */
  get isAsLoaded(): boolean {
    const words = this.#words, limit = words[ACCOUNT_LIMIT];
    return words[ACCOUNT_USED] <= Math.min(words[ACCOUNT_LOADED], limit + (limit >>> 4));
  }

  set isAsLoaded(isAsLoaded: boolean) {
    // Do not store an unchanged word, which would invalidate the cache line on every other core.
    const units = isAsLoaded ? this.#words[ACCOUNT_USED] : 0;
    if (units !== this.#words[ACCOUNT_LOADED]) Atomics.store(this.#words, ACCOUNT_LOADED, units);
  }

  /** Like setting `isAsLoaded`, for work that takes a few pages before it frees many. */
  postponeEviction(): void {
    const words = this.#words;
    Atomics.store(words, ACCOUNT_LOADED, words[ACCOUNT_USED] + (words[ACCOUNT_LIMIT] >>> 5));
  }

  // ---- overdraft --------------------------------------------------------------------------------

  /**
   * Sets the limit that the address space was reserved for, and how many bytes of keys that
   * reservation can hold.
   */
  setCapacity(plannedBytes: number, capacityBytes: number): void {
    Atomics.store(this.#words, ACCOUNT_PLANNED, plannedBytes / ACCOUNT_UNIT_BYTES);
    Atomics.store(this.#words, ACCOUNT_CAPACITY, capacityBytes / ACCOUNT_UNIT_BYTES);
  }

  /**
   * Whether the limit is exceeded by more than 1/32. The tolerance is needed because index growth,
   * or adding a TTL, can take a full cache slightly over the limit. That must not stop writes that
   * need no new memory. Uses plain loads, because every write calls it.
   */
  get isOverdrawn(): boolean {
    const words = this.#words, limit = words[ACCOUNT_LIMIT];
    return words[ACCOUNT_USED] > limit + (limit >>> 5) + words[ACCOUNT_LENT];
  }

  /** Like `isOverdrawn`, without the tolerance. */
  get exceedsLimit(): boolean {
    const words = this.#words;
    return words[ACCOUNT_USED] > words[ACCOUNT_LIMIT] + words[ACCOUNT_LENT];
  }

  /** Runs `finish` with the whole overdraft, for a write that cannot stop where it is. */
  withOverdraft<Result>(finish: () => Result): Result {
    const { overdraft } = this;
    this.overdraft = DRAINING_OVERDRAFT;
    try {
      return finish();
    } finally {
      this.overdraft = overdraft;
    }
  }

  /** The ceiling on used memory for this thread's allocations, if clients hold no memory. */
  get ceilingBytes(): number {
    if (this.overdraft === NO_OVERDRAFT) return this.limitBytes;
    return this.#overdrawnLimit(this.overdraft) * ACCOUNT_UNIT_BYTES;
  }

  get overdraftBytes(): number {
    const units = loadAcquire(this.#words, ACCOUNT_USED) - loadAcquire(this.#words, ACCOUNT_LIMIT);
    return Math.max(0, units) * ACCOUNT_UNIT_BYTES;
  }

  /**
   * The excess that is left from lowering the limit, or from loading. It may be gigabytes, so it is
   * evicted in the background, and a write frees only what it needs itself.
   */
  get backlogUnits(): number {
    const words = this.#words;
    const units = Math.min(loadAcquire(words, ACCOUNT_USED), loadAcquire(words, ACCOUNT_PLANNED));
    return Math.max(0, units - loadAcquire(words, ACCOUNT_LIMIT));
  }

  /** The ceiling on used memory for a script or transaction. */
  get atomicLimitBytes(): number {
    return this.#overdrawnLimit(ATOMIC_OVERDRAFT) * ACCOUNT_UNIT_BYTES;
  }

  /** Whether a script or transaction that is known to store `bytes` may start. */
  hasHeadroom(bytes: number): boolean {
    return this.usedBytes + bytes <= this.#overdrawnLimit(START_EIGHTHS_MAX) * ACCOUNT_UNIT_BYTES;
  }

  /**
   * Starts a loan: until `endLoan()`, this thread's allocations are temporary, such as RENAME's
   * copy. Other threads do not evict keys or reject writes because of them.
   */
  beginLoan(): void {
    this.#lentUnits = 0;
  }

  /**
   * Raises the limit until `endLoan()` by the size of values that the running command will replace, so
   * that only their growth evicts keys. A further call replaces the amount.
   */
  advance(bytes: number): void {
    const units = Math.floor(bytes / ACCOUNT_UNIT_BYTES);
    if (units === this.#advancedUnits) return;
    Atomics.add(this.#words, ACCOUNT_LENT, units - this.#advancedUnits);
    this.#advancedUnits = units;
  }

  /** Like `advance()`, but only as far as all threads' loans stay within half of the limit. */
  advanceUpTo(bytes: number): void {
    const words = this.#words;
    const lentUnits = Atomics.load(words, ACCOUNT_LENT) - this.#advancedUnits;
    const unitsMax = Math.max(0, (Atomics.load(words, ACCOUNT_LIMIT) >>> 1) - lentUnits);
    this.advance(Math.min(bytes, unitsMax * ACCOUNT_UNIT_BYTES));
  }

  get advancedBytes(): number {
    return this.#advancedUnits * ACCOUNT_UNIT_BYTES;
  }

  get hasLoan(): boolean {
    return this.#lentUnits >= 0;
  }

  endLoan(): void {
    this.advance(0);
    if (this.#lentUnits > 0) this.#lend(-this.#lentUnits);
    this.#lentUnits = -1;
  }

  #lend(units: number): void {
    this.#lentUnits += units;
    Atomics.add(this.#words, ACCOUNT_LENT, units);
  }

  #threadLimit(): number {
    const limit = this.#limit() + loadAcquire(this.#words, ACCOUNT_LENT) + this.toleratedUnits;
    if (this.overdraft === NO_OVERDRAFT) return limit;
    return Math.max(limit - Math.max(0, this.#lentUnits), this.#overdrawnLimit(this.overdraft));
  }

  /**
   * Lowers the level from which the overdraft is measured, as the cache shrinks back to its limit.
   * Call it regularly once loading has finished.
   */
  lowerOverdraftBase(): void {
    const words = this.#words, used = Atomics.load(words, ACCOUNT_USED);
    if (used < Atomics.load(words, ACCOUNT_PLANNED)) Atomics.store(words, ACCOUNT_PLANNED, used);
  }

  /**
   * Returns the limit plus `eighths` of the overdraft. If more memory than the limit was in use
   * when the limit was lowered or the data was loaded, the overdraft starts from that amount
   * instead. Such a cache can then still be drained.
   */
  #overdrawnLimit(eighths: number): number {
    const words = this.#words, limit = loadAcquire(words, ACCOUNT_LIMIT);
    const base = Math.max(limit, loadAcquire(words, ACCOUNT_PLANNED));
    const available = Math.max(0, loadAcquire(words, ACCOUNT_CAPACITY) - base);
    // A draining RENAME copies its key, which may be as large as `base` and so exceed the limit.
    const size = Math.max(eighths === DRAINING_OVERDRAFT ? base : limit, OVERDRAFT_UNITS_MIN);
    return base + Math.floor(Math.min(available, size) * eighths / 8);
  }

  /** The size of the WAL's ring. Set it before the limit. */
  set ringBytes(bytes: number) {
    Atomics.store(this.#words, ACCOUNT_RING, bytes / ACCOUNT_UNIT_BYTES);
  }

  get #ringBytes(): number {
    return Atomics.load(this.#words, ACCOUNT_RING) * ACCOUNT_UNIT_BYTES;
  }

  // ---- memory of tables ------------------------------------------------------------------------

  /** Counts memory of resident versions as used, regardless of the limit. `units` may be negative. */
  addResident(units: number): void {
    Atomics.add(this.#words, ACCOUNT_RESIDENT, units);
    this.force(units);
  }

  get residentBytes(): number {
    return Atomics.load(this.#words, ACCOUNT_RESIDENT) * ACCOUNT_UNIT_BYTES;
  }

  /** Frees resident versions until `isEnough()`. Returns whether it has freed any. */
  releaseResidentUntil(isEnough: () => boolean): boolean {
    let hasReleased = false;
    while (!isEnough() && this.releaseResident()) hasReleased = true;
    return hasReleased;
  }

  /** Like `addResident()`, for memory of the tables' files that cannot give way. */
  addTableFiles(units: number): void {
    Atomics.add(this.#words, ACCOUNT_TABLE_FILES, units);
    this.force(units);
  }

  get tableFileBytes(): number {
    return Atomics.load(this.#words, ACCOUNT_TABLE_FILES) * ACCOUNT_UNIT_BYTES;
  }

  // ---- memory held for the WAL ------------------------------------------------------------------

  /**
   * Adds `units`, which may be negative, to the memory that only the WAL holds. Wakes waiting
   * writers if that memory falls below its bound.
   */
  addForLog(units: number): void {
    this.#addBounded(ACCOUNT_WAL, ACCOUNT_WAL_MAX, units);
  }

  /**
   * Like `addForLog()`, for the memory of all blocks that the WAL has yet to write, including those
   * that a key still refers to.
   */
  addUnwritten(units: number): void {
    this.#addBounded(ACCOUNT_UNWRITTEN, ACCOUNT_UNWRITTEN_MAX, units);
  }

  #addBounded(word: number, bound: number, units: number): void {
    const words = this.#words, before = Atomics.add(words, word, units);
    const max = Atomics.load(words, bound);
    if (before >= max && before + units < max) Atomics.notify(words, word);
  }

  /**
   * Whether writers must wait for the WAL. An admitted write may exceed the bound, so that a value
   * of any size can be stored. Uses plain loads, because every write calls it.
   */
  get isLogBehind(): boolean {
    const words = this.#words;
    return words[ACCOUNT_WAL] >= words[ACCOUNT_WAL_MAX] ||
      words[ACCOUNT_UNWRITTEN] >= words[ACCOUNT_UNWRITTEN_MAX];
  }

  /** Resolves when the WAL may have caught up. The caller must check. */
  async logCaughtUp(timeoutMs: number): Promise<void> {
    const words = this.#words;
    for (
      const [word, bound] of [
        [ACCOUNT_WAL, ACCOUNT_WAL_MAX],
        [ACCOUNT_UNWRITTEN, ACCOUNT_UNWRITTEN_MAX],
      ]
    ) {
      const seen = Atomics.load(words, word);
      if (seen >= Atomics.load(words, bound)) {
        return void await Atomics.waitAsync(words, word, seen, timeoutMs).value;
      }
    }
  }

  get logBytes(): number {
    return Atomics.load(this.#words, ACCOUNT_WAL) * ACCOUNT_UNIT_BYTES;
  }

  get unwrittenBytes(): number {
    return Atomics.load(this.#words, ACCOUNT_UNWRITTEN) * ACCOUNT_UNIT_BYTES;
  }

  get logBytesMax(): number {
    return Atomics.load(this.#words, ACCOUNT_WAL_MAX) * ACCOUNT_UNIT_BYTES;
  }

  // ---- memory held for clients ------------------------------------------------------------------

  /** Adjusts the units that only clients need. */
  addForClients(units: number): void {
    Atomics.add(this.#words, ACCOUNT_CLIENTS, units);
  }

  /** Adjusts the units of the pages that edits have replaced while they were pinned. */
  addReplaced(units: number): void {
    Atomics.add(this.#words, ACCOUNT_REPLACED, units);
  }

  get replacedBytes(): number {
    return Atomics.load(this.#words, ACCOUNT_REPLACED) * ACCOUNT_UNIT_BYTES;
  }

  /** Adjusts the index memory that is resident but unused. */
  addIdle(units: number): void {
    Atomics.add(this.#words, ACCOUNT_IDLE, units);
  }

  get idleBytes(): number {
    return Atomics.load(this.#words, ACCOUNT_IDLE) * ACCOUNT_UNIT_BYTES;
  }

  get clientBytes(): number {
    return Atomics.load(this.#words, ACCOUNT_CLIENTS) * ACCOUNT_UNIT_BYTES;
  }

  /**
   * Whether clients may hold more memory. The check ignores the size of the next value, so that a
   * value of any size can be received.
   */
  get hasRoomForClients(): boolean {
    const limit = Atomics.load(this.#words, ACCOUNT_LIMIT);
    return this.#overheadUnits() - Atomics.load(this.#words, ACCOUNT_UNKEYED_MAX) <
      limit >>> KEYS_SHARE_SHIFT;
  }

  /**
   * Returns how many units must be evicted before a client may send a value of `units`. The keys
   * may shrink to a quarter of the limit for this, because storing the value would evict that much
   * anyway. The result also makes up for memory that only the WAL holds. That memory is freed soon,
   * so it never causes a value to be rejected.
   */
  unitsToEvictForClients(units: number): number {
    const more = units + Atomics.load(this.#words, ACCOUNT_WAL);
    return this.#limit() - this.#limit(more, KEYS_SHARE_RECEIVING_SHIFT);
  }

  /**
   * Returns the units that keys may use, if clients held `more` units in addition to what they hold
   * now.
   */
  #limit(more = 0, shareShift = KEYS_SHARE_SHIFT): number {
    const limit = loadAcquire(this.#words, ACCOUNT_LIMIT), overhead = this.#overheadUnits() + more;
    const excess = overhead - loadAcquire(this.#words, ACCOUNT_UNKEYED_MAX);
    if (excess <= 0) return limit;
    const half = limit >>> KEYS_SHARE_SHIFT;
    return Math.max(limit - excess, Math.min(limit >>> shareShift, limit + half - overhead));
  }

  #overheadUnits(): number {
    const clientUnits = loadAcquire(this.#words, ACCOUNT_CLIENTS) - this.ignoredClientUnits;
    return Math.max(0, clientUnits) + loadAcquire(this.#words, ACCOUNT_IDLE);
  }
}
