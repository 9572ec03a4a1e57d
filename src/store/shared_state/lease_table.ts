// The lease table in shared memory: which client is computing a key's value, and whether its result
// may still be stored. Clients that wait for the value are in `wait_table.ts`.
//
// Each shard has a partition, guarded by the shard's read or write lock. A lease ends with the
// first change of its key by any command or worker. To learn of that change, it registers an
// interest in the key with the store's change hook. Expiry and eviction do not end a lease. An
// expired lease is kept for a while, because its client may still deliver the value.
//
//   partition   end · free list · lease count · one list per bucket
//   lease       34 words, see below; only the start of a long key is stored
import { LEASE_KEPT_MS } from "../../limits.ts";
import { monotonicMs } from "../../clock.ts";
import type { ChangeEvent, ChangeListener } from "../change_listeners.ts";
import { countInterest } from "../interests.ts";
import type { Shard } from "../shard.ts";
import type { WaitTable } from "./wait_table.ts";

/**
 * The table's address space, which becomes resident on use. With 16 shards, each partition holds
 * 8,000 leases.
 */
export const LEASE_TABLE_BYTES = 17 * 2 ** 20;
const TOKEN_COUNTER_AT = 0;
const HEADER_WORDS = 16;

// Word offsets in a partition.
const END_AT = 0;
const FREE_LIST_AT = 1;
const COUNT_AT = 2;
/** Where the search for an implicit lease to drop continues. */
const HAND_AT = 3;
/** A float64 time before which no lease expires. */
const EARLIEST_END_AT = 4;
const LISTS_AT = 32;
/** A partition has one list for about this many words, which hold four leases. */
const WORDS_PER_LIST = 128;

// Word offsets in a lease. Times are float64.
const NEXT_AT = 0;
const HASH_AT = 1;
const DATABASE_AT = 2;
/** The first token issued since the key last changed. */
const FIRST_TOKEN_AT = 3;
/** The latest token issued for the key. */
const TOKEN_AT = 4;
const KEY_BYTES_AT = 5;
const START_TIME_AT = 6;
const END_TIME_AT = 8;
/**
 * The holder: EXPLICIT_HOLDER, MISS_HOLDER or, for a stale key, the client that was sent a miss.
 */
const HOLDER_AT = 10;
/** The number of valid tokens that have not been given up. */
const TOKEN_COUNT_AT = 11;
/** When the holder's mark of progress ends, in ms after the start time. 0 without a mark. */
const MARK_END_AT = 12;
const KEY_AT = 13;
const LEASE_WORDS = 34;
const KEY_BYTES_STORED = (LEASE_WORDS - KEY_AT) * 4;

/**
 * The holder of a lease that GETLEASE took. All other leases are implicit, which means that a
 * plain read took them under a cache rule.
 */
const EXPLICIT_HOLDER = 0;
/** The holder of an implicit lease on a missing key. */
const MISS_HOLDER = -1;
/** The number of leases that are examined to find one to drop. */
const DROP_TRIES_MAX = 256;
/** A suspended lease's expiry is backdated by this much, because the threads' clocks differ a little. */
const BACKDATED_MS = 1000;

/** Events that leave the value as it is. */
const EVENTS_KEEPING_VALUE: ReadonlySet<ChangeEvent> = new Set<ChangeEvent>([
  "evicted",
  "expire",
  "expired",
  "persist",
  "table.change",
]);

/** A key with its hash and the store's number for its database. */
export interface LeasedKey {
  readonly hash: number;
  readonly database: number;
  readonly bytes: Uint8Array;
}

export function createLeaseMemory(tableBytes: number): SharedArrayBuffer {
  const memory = new SharedArrayBuffer(HEADER_WORDS * 4 + tableBytes);
  // Start at a random token, so that tokens from before a restart are unlikely to be valid.
  crypto.getRandomValues(new Uint8Array(4)).forEach((byte, i) => new Uint8Array(memory)[i] = byte);
  return memory;
}

/** One thread's view of the table. A lease is identified by its offset, and 0 means none. */
export class LeaseTable implements ChangeListener {
  /** The clock for lease expiry. Tests replace it. */
  nowMs: () => number = monotonicMs;
  /**
   * Called under the lock when this thread stores a value in a key that has an implicit lease.
   * `ageMs` is the time since the lease was taken.
   */
  onFilled: ((key: Uint8Array, ageMs: number) => void) | null = null;
  readonly #waits: WaitTable;
  readonly #words: Int32Array;
  readonly #times: Float64Array;
  readonly #bytes: Uint8Array;
  readonly #shards: readonly Shard[];
  readonly #partitionWords: number;
  readonly #listCount: number;
  readonly #headerWords: number;

  constructor(memory: SharedArrayBuffer, shards: readonly Shard[], waits: WaitTable) {
    this.#words = new Int32Array(memory);
    this.#times = new Float64Array(memory);
    this.#bytes = new Uint8Array(memory);
    this.#shards = shards;
    this.#waits = waits;
    this.#partitionWords = (this.#words.length - HEADER_WORDS) / shards.length;
    this.#listCount = 2 ** Math.max(1, 31 - Math.clz32(this.#partitionWords / WORDS_PER_LIST));
    this.#headerWords = LISTS_AT + this.#listCount;
  }

  /** Returns a unique positive token. */
  takeToken(): number {
    const token = (Atomics.add(this.#words, TOKEN_COUNTER_AT, 1) + 1) >>> 0;
    return token === 0 ? this.takeToken() : token;
  }

  tokenOf(lease: number): number {
    return this.#words[lease + TOKEN_AT];
  }

  /** Whether the lease still has this token and has not expired. Needs no lock. */
  isRunning(lease: number, token: number, nowMs: number): boolean {
    return Atomics.load(this.#words, lease + TOKEN_AT) === token &&
      this.#time(lease, END_TIME_AT) > nowMs;
  }

  /**
   * Calls `visit` with the key of each unexpired lease, truncated if it is long. It takes no lock,
   * so the result is approximate.
   */
  forEachRunning(visit: (bytes: Uint8Array, start: number, end: number) => void): void {
    const words = this.#words, nowMs = this.nowMs();
    for (const shard of this.#shards) {
      const partition = this.#partitionOf(shard),
        end = this.countIn(shard) === 0 ? 0 : words[partition + END_AT];
      for (
        let lease = partition + this.#headerWords;
        lease < partition + end;
        lease += LEASE_WORDS
      ) {
        if (words[lease + TOKEN_AT] === 0 || this.#time(lease, END_TIME_AT) <= nowMs) continue;
        const start = (lease + KEY_AT) * 4;
        visit(this.#bytes, start, start + Math.min(words[lease + KEY_BYTES_AT], KEY_BYTES_STORED));
      }
    }
  }

  // ---- with the key's shard locked --------------------------------------------------------------

  /** Returns when the key's running lease expires, or 0 if it has none. */
  endsAtMs(shard: Shard, key: LeasedKey): number {
    const lease = this.findRunning(shard, key);
    return lease === 0 ? 0 : this.#time(lease, END_TIME_AT);
  }

  /** The key's lease, or 0 if it has none or the lease has expired. */
  findRunning(shard: Shard, key: LeasedKey): number {
    const lease = this.#find(shard, key);
    return lease !== 0 && this.#time(lease, END_TIME_AT) > this.nowMs() ? lease : 0;
  }

  /**
   * Takes a lease for a plain read and returns it, or 0 if there is no space. For a stale key,
   * `holder` identifies the client that is to refresh it, and is above 0.
   *
   * Many misses are never followed by a write. Once the table is half full, each new lease
   * therefore tries to replace an old one that no client waits for. If none can be replaced, a
   * lease for a stale key is refused, because it could not be dropped later. A lease for a missing
   * key is refused once the table is three quarters full, which leaves the rest for GETLEASE.
   */
  takeImplicit(
    shard: Shard,
    key: LeasedKey,
    token: number,
    durationMs: number,
    holder = MISS_HOLDER,
  ): number {
    const filled = this.countIn(shard) * LEASE_WORDS / this.#partitionWords;
    const isFull = filled >= 1 / 2 && !this.#dropImplicit(shard) &&
      (holder !== MISS_HOLDER || filled >= 3 / 4);
    if (isFull || this.take(shard, key, token, durationMs) === 0) return 0;
    const lease = this.#find(shard, key);
    this.#words[lease + HOLDER_AT] = holder;
    return lease;
  }

  /**
   * Drops one implicit lease, and returns whether it found one. A lease qualifies if it has
   * expired, or if it is for a missing key and no client waits for it. The search cycles through
   * the leases roughly from oldest to newest.
   */
  #dropImplicit(shard: Shard): boolean {
    const words = this.#words, partition = this.#partitionOf(shard), nowMs = this.nowMs();
    for (let tries = 0; tries < DROP_TRIES_MAX; tries++) {
      const next = words[partition + HAND_AT] + LEASE_WORDS;
      const at = next < this.#headerWords || next >= words[partition + END_AT]
        ? this.#headerWords
        : next;
      const lease = partition + at,
        holder = words[lease + HOLDER_AT],
        hash = words[lease + HASH_AT];
      words[partition + HAND_AT] = at;
      if (words[lease + TOKEN_AT] === 0 || holder === EXPLICIT_HOLDER) continue;
      const isUnused = holder === MISS_HOLDER && !this.#waits.mayAwait(shard, hash);
      if (!isUnused && this.#time(lease, END_TIME_AT) > nowMs) continue;
      this.#removeWhere(shard, this.#listOf(shard, hash), (each) => each === lease);
      return true;
    }
    return false;
  }

  /** Whether the client `holder` has a running lease to refresh this stale key. */
  isRefreshedBy(shard: Shard, key: LeasedKey, holder: number): boolean {
    const lease = this.findRunning(shard, key);
    return lease !== 0 && this.#words[lease + HOLDER_AT] === holder;
  }

  /**
   * Grants a lease for `durationMs`, replacing any other holder. Returns the number of the key's
   * valid tokens, or 0 if the table is full.
   */
  take(shard: Shard, key: LeasedKey, token: number, durationMs: number): number {
    const words = this.#words, nowMs = this.nowMs(), found = this.#find(shard, key);
    const lease = found === 0 ? this.#add(shard, key) : found;
    if (lease === 0) return 0;
    if (found === 0) words[lease + FIRST_TOKEN_AT] = token;
    words[lease + TOKEN_AT] = token;
    words[lease + HOLDER_AT] = EXPLICIT_HOLDER;
    this.#setTime(lease, START_TIME_AT, nowMs);
    this.#setEnd(shard, lease, nowMs + durationMs);
    words[lease + MARK_END_AT] = 0;
    return ++words[lease + TOKEN_COUNT_AT];
  }

  /** Whether the key is unchanged since the token was issued. */
  isValid(shard: Shard, key: LeasedKey, token: number): boolean {
    const lease = this.#find(shard, key), words = this.#words;
    if (lease === 0) return false;
    // Tokens wrap, so compare their distances from the latest.
    const tokenAge = (words[lease + TOKEN_AT] - token) >>> 0;
    return tokenAge <= (words[lease + TOKEN_AT] - words[lease + FIRST_TOKEN_AT]) >>> 0;
  }

  /** Returns how long this token has held the lease, or −1 if it is not the holder. */
  heldMs(shard: Shard, key: LeasedKey, token: number): number {
    const lease = this.#find(shard, key);
    if (lease === 0 || this.#words[lease + TOKEN_AT] !== (token | 0)) return -1;
    return this.nowMs() - this.#time(lease, START_TIME_AT);
  }

  /**
   * Extends the lease to `durationMs` from now, or ends it if that is 0. Returns false if the token
   * is not the holder.
   */
  renew(shard: Shard, key: LeasedKey, token: number, durationMs: number): boolean {
    const lease = this.#find(shard, key);
    if (lease === 0 || this.#words[lease + TOKEN_AT] !== (token | 0)) return false;
    if (durationMs === 0) this.end(shard, key);
    else this.#setEnd(shard, lease, this.nowMs() + durationMs);
    return true;
  }

  /** Makes the key's lease expire now. Its tokens stay valid for another LEASE_KEPT_MS. */
  suspend(shard: Shard, key: LeasedKey): void {
    const lease = this.#find(shard, key);
    if (lease !== 0) this.#setEnd(shard, lease, this.nowMs() - BACKDATED_MS);
  }

  /** Gives up one of the key's valid tokens. The last one ends the lease. */
  giveUp(shard: Shard, key: LeasedKey): void {
    if (--this.#words[this.#find(shard, key) + TOKEN_COUNT_AT] === 0) this.end(shard, key);
  }

  /** Shows for `durationMs` that the holder is making progress. */
  mark(lease: number, durationMs: number): void {
    this.#words[lease + MARK_END_AT] = this.nowMs() + durationMs - this.#time(lease, START_TIME_AT);
  }

  isMarked(lease: number): boolean {
    const endMs = this.#words[lease + MARK_END_AT];
    return endMs !== 0 && this.#time(lease, START_TIME_AT) + endMs > this.nowMs();
  }

  /** Ends the key's lease and invalidates all its tokens. */
  end(shard: Shard, key: LeasedKey): void {
    const list = this.#listOf(shard, key.hash);
    this.#removeWhere(shard, list, (lease) => this.#matchesKey(lease, key));
  }

  /** Ends the leases of all keys of a database that may start with `prefix`. */
  endPrefix(shard: Shard, database: number, prefix: Uint8Array): void {
    const words = this.#words, bytes = this.#bytes;
    this.#removeEach(shard, (lease) => {
      if (words[lease + DATABASE_AT] !== database || words[lease + KEY_BYTES_AT] < prefix.length) {
        return false;
      }
      const start = (lease + KEY_AT) * 4, count = Math.min(prefix.length, KEY_BYTES_STORED);
      for (let i = 0; i < count; i++) if (bytes[start + i] !== prefix[i]) return false;
      return true;
    });
  }

  /** Ends the leases of the selected keys, and of all keys too long to be stored in full. */
  endSelected(shard: Shard, isSelected: (key: Uint8Array) => boolean): void {
    this.#removeEach(shard, (lease) => {
      const start = (lease + KEY_AT) * 4, count = this.#words[lease + KEY_BYTES_AT];
      return count > KEY_BYTES_STORED || isSelected(this.#bytes.subarray(start, start + count));
    });
  }

  /** Removes leases that expired long ago. Returns the number left in the shard. */
  clean(shard: Shard): number {
    const untilMs = this.nowMs() - LEASE_KEPT_MS;
    this.#removeEach(shard, (lease) => this.#time(lease, END_TIME_AT) <= untilMs);
    return this.countIn(shard);
  }

  /** Returns the number of leases in the shard. Needs no lock. */
  countIn(shard: Shard): number {
    return this.#words[this.#partitionOf(shard) + COUNT_AT];
  }

  // ---- changes that this thread makes -----------------------------------------------------------

  mayWant(shard: number, hash: number): boolean {
    return this.#words[this.#listOf(this.#shards[shard], hash)] !== 0;
  }

  changed(event: ChangeEvent, database: number, bytes: Uint8Array, hash: number | null): void {
    if (hash === null || EVENTS_KEEPING_VALUE.has(event)) return;
    const shard = this.#shards[this.#shards[0].placements.shardNumberOf(hash)];
    const key = { hash, database, bytes }, lease = this.#find(shard, key);
    if (lease === 0) return;
    if (this.#words[lease + HOLDER_AT] !== EXPLICIT_HOLDER && event !== "del") {
      this.onFilled?.(bytes, this.nowMs() - this.#time(lease, START_TIME_AT));
    }
    this.#removeWhere(shard, this.#listOf(shard, hash), (each) => each === lease);
  }

  left(number: number, hash: number): void {
    const shard = this.#shards[number];
    this.#removeWhere(
      shard,
      this.#listOf(shard, hash),
      (lease) => this.#words[lease + HASH_AT] === hash,
    );
  }

  replaced(database: number): void {
    for (const shard of this.#shards) {
      if (this.countIn(shard) === 0) continue;
      this.#removeEach(
        shard,
        (lease) => database < 0 || this.#words[lease + DATABASE_AT] === database,
      );
    }
  }

  unlocked(): void {}

  // ---- lists and space --------------------------------------------------------------------------

  #find(shard: Shard, key: LeasedKey): number {
    const words = this.#words;
    let lease = words[this.#listOf(shard, key.hash)];
    while (lease !== 0 && !this.#matchesKey(lease, key)) lease = words[lease + NEXT_AT];
    return lease;
  }

  #matchesKey(lease: number, { hash, database, bytes }: LeasedKey): boolean {
    const words = this.#words, start = (lease + KEY_AT) * 4;
    if (words[lease + HASH_AT] !== hash || words[lease + DATABASE_AT] !== database) return false;
    if (words[lease + KEY_BYTES_AT] !== bytes.length) return false;
    const count = Math.min(bytes.length, KEY_BYTES_STORED), stored = this.#bytes;
    for (let i = 0; i < count; i++) if (stored[start + i] !== bytes[i]) return false;
    return true;
  }

  #add(shard: Shard, { hash, database, bytes }: LeasedKey): number {
    const words = this.#words,
      partition = this.#partitionOf(shard),
      list = this.#listOf(shard, hash);
    const lease = this.#allocate(shard);
    if (lease === 0) return 0;
    words[lease + HASH_AT] = hash;
    words[lease + TOKEN_COUNT_AT] = 0;
    words[lease + DATABASE_AT] = database;
    words[lease + KEY_BYTES_AT] = bytes.length;
    const stored = bytes.length > KEY_BYTES_STORED ? bytes.subarray(0, KEY_BYTES_STORED) : bytes;
    this.#bytes.set(stored, (lease + KEY_AT) * 4);
    words[lease + NEXT_AT] = words[list];
    words[list] = lease;
    words[partition + COUNT_AT]++;
    countInterest(shard, hash, 1);
    return lease;
  }

  #allocate(shard: Shard): number {
    const words = this.#words, partition = this.#partitionOf(shard);
    const end = words[partition + END_AT] || this.#headerWords;
    if (words[partition + FREE_LIST_AT] === 0 && end + LEASE_WORDS > this.#partitionWords) {
      this.#removeExpired(shard);
      if (words[partition + FREE_LIST_AT] === 0) return 0;
    }
    const free = words[partition + FREE_LIST_AT];
    if (free !== 0) {
      words[partition + FREE_LIST_AT] = words[free + NEXT_AT];
      return free;
    }
    words[partition + END_AT] = end + LEASE_WORDS;
    return partition + end;
  }

  /** Removes all expired leases, however recent. It scans the partition only if there may be any. */
  #removeExpired(shard: Shard): void {
    const partition = this.#partitionOf(shard), nowMs = this.nowMs();
    if (this.#time(partition, EARLIEST_END_AT) > nowMs) return;
    let earliestMs = Infinity;
    this.#removeEach(shard, (lease) => {
      const endsAtMs = this.#time(lease, END_TIME_AT);
      if (endsAtMs > nowMs) earliestMs = Math.min(earliestMs, endsAtMs);
      return endsAtMs <= nowMs;
    });
    this.#setTime(partition, EARLIEST_END_AT, earliestMs);
  }

  #setEnd(shard: Shard, lease: number, atMs: number): void {
    const partition = this.#partitionOf(shard), earliestMs = this.#time(partition, EARLIEST_END_AT);
    this.#setTime(lease, END_TIME_AT, atMs);
    if (atMs < earliestMs) this.#setTime(partition, EARLIEST_END_AT, atMs);
  }

  #removeEach(shard: Shard, shouldRemove: (lease: number) => boolean): void {
    if (this.countIn(shard) === 0) return;
    const first = this.#partitionOf(shard) + LISTS_AT;
    for (let list = first; list < first + this.#listCount; list++) {
      this.#removeWhere(shard, list, shouldRemove);
    }
  }

  /**
   * Removes the leases of one list for which `shouldRemove()` is true. `list` is the offset of the
   * word that points to the first lease.
   */
  #removeWhere(shard: Shard, list: number, shouldRemove: (lease: number) => boolean): void {
    const words = this.#words, partition = this.#partitionOf(shard);
    for (let before = list, lease = words[list]; lease !== 0; lease = words[before]) {
      if (!shouldRemove(lease)) {
        before = lease + NEXT_AT;
        continue;
      }
      words[before] = words[lease + NEXT_AT];
      words[lease + TOKEN_AT] = 0;
      words[lease + NEXT_AT] = words[partition + FREE_LIST_AT];
      words[partition + FREE_LIST_AT] = lease;
      words[partition + COUNT_AT]--;
      countInterest(shard, words[lease + HASH_AT], -1);
    }
  }

  #listOf(shard: Shard, hash: number): number {
    return this.#partitionOf(shard) + LISTS_AT +
      ((hash >>> shard.addressShift) & (this.#listCount - 1));
  }

  #partitionOf({ number }: Shard): number {
    return HEADER_WORDS + number * this.#partitionWords;
  }

  #time(lease: number, word: number): number {
    return this.#times[(lease + word) >>> 1];
  }

  #setTime(lease: number, word: number, ms: number): void {
    this.#times[(lease + word) >>> 1] = ms;
  }
}
