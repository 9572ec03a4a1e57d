// The one account of memory over all shards: what is in use and what may be, in 4 KiB units.
//
// Beside what entries use it counts blocks that no entry needs: those that only the log has yet to write, and those of
// clients, who send or receive them. Evicting entries would free nothing of either. The log's part is bounded, because
// writers wait while it is behind: so far that what is evicted has been written as a rule. Of the clients' part, of index
// memory that was needed once and is nothing else ever, and of the log's ring, what is more than a sixteenth of the limit
// counts as used, up to half of the limit: a client that reads the whole cache, slowly, must not empty it. All together
// stays below one and a half times the limit: where clients hold more than the limit, entries go for that, too.
import {
  LOG_HELD_BYTES_MAX,
  LOG_HELD_BYTES_MIN,
  LOG_HELD_PART,
  LOG_UNWRITTEN_PART,
} from "../../limits.ts";
import {
  ACCOUNT_BESIDE_MAX,
  ACCOUNT_CAPACITY,
  ACCOUNT_CLIENTS,
  ACCOUNT_IDLE,
  ACCOUNT_LENT,
  ACCOUNT_LIMIT,
  ACCOUNT_LOG,
  ACCOUNT_LOG_MAX,
  ACCOUNT_PLANNED,
  ACCOUNT_RING,
  ACCOUNT_UNIT_BYTES,
  ACCOUNT_UNWRITTEN,
  ACCOUNT_UNWRITTEN_MAX,
  ACCOUNT_USED,
} from "../layout.ts";

/**
 * What may be beside entries until it counts as used. Buffers, compiled code and the C library's free memory grow by another
 * 20 to 40 MB, and a process is to grow by a quarter more than the limit at most.
 */
const BESIDE_PART = 1 / 16;
/** Half of the limit stays with entries. */
const BEYOND_SHIFT = 1;
/** A quarter of it, where they go for what clients are sending. */
const BEYOND_SENT_SHIFT = 2;

// Local copies, which V8 treats as constants. Imported bindings are looked up on each use.
const USED = ACCOUNT_USED, LIMIT = ACCOUNT_LIMIT, LENT = ACCOUNT_LENT;

/** The overdraft may be as large as the limit, and at least this large, if the reserved memory holds it. */
const OVERDRAFT_UNITS_MIN = 2 ** 26 / ACCOUNT_UNIT_BYTES;

/** How far a thread may exceed the limit, in eighths of the overdraft. */
export const NO_OVERDRAFT = 0;
/** Scripts and transactions leave a reserve for the commands that drain the cache. */
export const ATOMIC_OVERDRAFT = 7;
export const DRAINING_OVERDRAFT = 8;
/** A script or transaction is admitted only below this, so that the rest is certain to be available to it. */
const HEADROOM_FROM = 4;

export class Account {
  /** Applies to this thread's allocations. */
  overdraft: number = NO_OVERDRAFT;
  readonly #words: Int32Array<SharedArrayBuffer>;
  /** Units that count as used and that only this thread can take. */
  #reserved = 0;
  /** What this thread has taken since `beginLoan()`; −1 outside a loan. */
  #lent = -1;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Int32Array(memory);
  }

  /** Takes `units` if the limit allows it; false, and nothing taken, if it does not. */
  take(units: number): boolean {
    // First, so that no other thread evicts for it.
    if (this.#lent >= 0 && this.hasRoom(units)) this.#lend(units);
    if (!this.reserve(units)) return false;
    this.#reserved -= units;
    return true;
  }

  /** Whether `units` more would be within the limit; with 0, whether what is used is. */
  hasRoom(units: number): boolean {
    return Atomics.load(this.#words, ACCOUNT_USED) - this.#reserved + units <= this.#ownLimit();
  }

  /**
   * Reserves memory so that this thread can `take()` at least `units`, whatever others do until `endReserve()`; false, and
   * nothing more reserved, if the limit does not allow it.
   */
  reserve(units: number): boolean {
    const words = this.#words, more = units - this.#reserved;
    if (more <= 0) return true;
    // A try that is too much is, for its moment, memory that others do not get.
    if (!this.hasRoom(units)) return false;
    if (Atomics.add(words, ACCOUNT_USED, more) + more > this.#ownLimit()) {
      Atomics.sub(words, ACCOUNT_USED, more);
      return false;
    }
    this.#reserved = units;
    return true;
  }

  /** What is left of it is free for every thread. */
  endReserve(): void {
    if (this.#reserved > 0) this.give(this.#reserved);
    this.#reserved = 0;
  }

  give(units: number): void {
    Atomics.sub(this.#words, ACCOUNT_USED, units);
  }

  /** Takes or gives (below 0) whatever the limit says: for index growth, which cannot be refused half way, and for what is to expire. */
  force(units: number): void {
    Atomics.add(this.#words, ACCOUNT_USED, units);
  }

  get usedBytes(): number {
    return Atomics.load(this.#words, ACCOUNT_USED) * ACCOUNT_UNIT_BYTES;
  }

  get limitBytes(): number {
    return Atomics.load(this.#words, ACCOUNT_LIMIT) * ACCOUNT_UNIT_BYTES;
  }

  /** Below what is used now, nothing more can be stored until enough was removed. */
  set limitBytes(bytes: number) {
    const logBytesMax = Math.max(
      LOG_HELD_BYTES_MIN,
      Math.min(LOG_HELD_BYTES_MAX, bytes * LOG_HELD_PART),
    );
    const unwrittenBytesMax = Math.max(LOG_HELD_BYTES_MIN, bytes * LOG_UNWRITTEN_PART);
    const set = (word: number, to: number) =>
      Atomics.store(this.#words, word, Math.floor(to / ACCOUNT_UNIT_BYTES));
    set(ACCOUNT_LOG_MAX, logBytesMax);
    set(ACCOUNT_UNWRITTEN_MAX, unwrittenBytesMax);
    set(ACCOUNT_BESIDE_MAX, Math.max(0, bytes * BESIDE_PART - this.#ringBytes));
    set(ACCOUNT_LIMIT, bytes);
  }

  // ---- overdraft ------------------------------------------------------------------------------------

  /** Says for which limit memory was reserved, and how many bytes of keys it can hold. */
  setCapacity(plannedBytes: number, capacityBytes: number): void {
    Atomics.store(this.#words, ACCOUNT_PLANNED, plannedBytes / ACCOUNT_UNIT_BYTES);
    Atomics.store(this.#words, ACCOUNT_CAPACITY, capacityBytes / ACCOUNT_UNIT_BYTES);
  }

  /**
   * Whether the limit is exceeded by more than 1/64. Index growth and a TTL on a full cache exceed it slightly, and must not
   * stop writes that need no new memory. Plain loads, because every write asks.
   */
  get isOverdrawn(): boolean {
    const words = this.#words, limit = words[LIMIT];
    return words[USED] > limit + (limit >>> 6) + words[LENT];
  }

  get overdraftBytes(): number {
    return Math.max(0, this.usedBytes - this.limitBytes);
  }

  /** The most that a script or transaction can bring the used memory to. */
  get atomicLimitBytes(): number {
    return this.#overdrawnLimit(ATOMIC_OVERDRAFT) * ACCOUNT_UNIT_BYTES;
  }

  /** Whether a script or transaction that is known to store `bytes` may start. */
  hasHeadroom(bytes: number): boolean {
    return this.usedBytes + bytes <= this.#overdrawnLimit(HEADROOM_FROM) * ACCOUNT_UNIT_BYTES;
  }

  /** Until `endLoan()`, what this thread takes causes no eviction or rejection elsewhere. */
  beginLoan(): void {
    this.#lent = 0;
  }

  endLoan(): void {
    if (this.#lent > 0) this.#lend(-this.#lent);
    this.#lent = -1;
  }

  #lend(units: number): void {
    this.#lent += units;
    Atomics.add(this.#words, ACCOUNT_LENT, units);
  }

  #ownLimit(): number {
    const limit = this.#limit() + Atomics.load(this.#words, ACCOUNT_LENT);
    if (this.overdraft === NO_OVERDRAFT) return limit;
    return Math.max(limit - Math.max(0, this.#lent), this.#overdrawnLimit(this.overdraft));
  }

  /** Counted from the planned limit, so that a cache whose limit was lowered can still be drained. */
  #overdrawnLimit(eighths: number): number {
    const words = this.#words;
    const base = Math.max(Atomics.load(words, ACCOUNT_LIMIT), Atomics.load(words, ACCOUNT_PLANNED));
    const available = Math.max(0, Atomics.load(words, ACCOUNT_CAPACITY) - base);
    return base +
      Math.floor(Math.min(available, Math.max(base, OVERDRAFT_UNITS_MIN)) * eighths / 8);
  }

  /** What the log's ring takes; said before the limit. */
  set ringBytes(bytes: number) {
    Atomics.store(this.#words, ACCOUNT_RING, bytes / ACCOUNT_UNIT_BYTES);
  }

  get #ringBytes(): number {
    return Atomics.load(this.#words, ACCOUNT_RING) * ACCOUNT_UNIT_BYTES;
  }

  // ---- beside it: for the log -----------------------------------------------------------------------

  /** Only the log needs so many units more, or less (below 0); wakes who waits for that. */
  addForLog(units: number): void {
    this.#addBounded(ACCOUNT_LOG, ACCOUNT_LOG_MAX, units);
  }

  /** The same for units that the log has yet to write, whether or not an entry needs them. */
  addUnwritten(units: number): void {
    this.#addBounded(ACCOUNT_UNWRITTEN, ACCOUNT_UNWRITTEN_MAX, units);
  }

  #addBounded(word: number, bound: number, units: number): void {
    const words = this.#words, before = Atomics.add(words, word, units);
    const max = Atomics.load(words, bound);
    if (before >= max && before + units < max) Atomics.notify(words, word);
  }

  /**
   * Whether writers are to wait until the log has written more. One that came before may go beyond the bound, so any
   * value finds its turn. A plain look, once per write.
   */
  get isLogBehind(): boolean {
    const words = this.#words;
    return words[ACCOUNT_LOG] >= words[ACCOUNT_LOG_MAX] ||
      words[ACCOUNT_UNWRITTEN] >= words[ACCOUNT_UNWRITTEN_MAX];
  }

  /** Resolves when the log may be behind no longer; the caller looks again. */
  async logCaughtUp(timeoutMs: number): Promise<void> {
    const words = this.#words;
    for (
      const [word, bound] of [[ACCOUNT_LOG, ACCOUNT_LOG_MAX], [
        ACCOUNT_UNWRITTEN,
        ACCOUNT_UNWRITTEN_MAX,
      ]]
    ) {
      const seen = Atomics.load(words, word);
      if (seen >= Atomics.load(words, bound)) {
        return void await Atomics.waitAsync(words, word, seen, timeoutMs).value;
      }
    }
  }

  get logBytes(): number {
    return Atomics.load(this.#words, ACCOUNT_LOG) * ACCOUNT_UNIT_BYTES;
  }

  get unwrittenBytes(): number {
    return Atomics.load(this.#words, ACCOUNT_UNWRITTEN) * ACCOUNT_UNIT_BYTES;
  }

  get logBytesMax(): number {
    return Atomics.load(this.#words, ACCOUNT_LOG_MAX) * ACCOUNT_UNIT_BYTES;
  }

  // ---- beside it: for clients -----------------------------------------------------------------------

  /** Only clients need so many units more, or less (below 0). */
  addForClients(units: number): void {
    Atomics.add(this.#words, ACCOUNT_CLIENTS, units);
  }

  /** Index memory of so many units more, or less (below 0), was touched and is not in use. */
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
   * Whether clients may hold more, because what is beyond their part can still be taken from entries. What comes then may
   * be longer, so that any value can be received.
   */
  get hasRoomForClients(): boolean {
    const limit = Atomics.load(this.#words, ACCOUNT_LIMIT);
    return this.#beside() - Atomics.load(this.#words, ACCOUNT_BESIDE_MAX) < limit >>> BEYOND_SHIFT;
  }

  /**
   * By how many units entries are to use less before a client begins to send `units`: they would go for it later anyway,
   * so less of them stays than for other reasons. What only the log needs counts, too; no write is refused for that, since
   * it is free soon.
   */
  takenByClients(units: number): number {
    const more = units + Atomics.load(this.#words, ACCOUNT_LOG);
    return this.#limit() - this.#limit(more, BEYOND_SENT_SHIFT);
  }

  /** What entries may use, in units, if clients held `more` than they do. */
  #limit(more = 0, keptShift = BEYOND_SHIFT): number {
    const limit = Atomics.load(this.#words, ACCOUNT_LIMIT), beside = this.#beside() + more;
    const beyond = beside - Atomics.load(this.#words, ACCOUNT_BESIDE_MAX);
    if (beyond <= 0) return limit;
    const half = limit >>> BEYOND_SHIFT;
    return Math.max(limit - beyond, Math.min(limit >>> keptShift, limit + half - beside));
  }

  #beside(): number {
    return Atomics.load(this.#words, ACCOUNT_CLIENTS) + Atomics.load(this.#words, ACCOUNT_IDLE);
  }
}
