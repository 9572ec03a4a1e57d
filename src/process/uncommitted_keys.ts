// Tracks which keys have writes that the replication log has not committed yet, so that a read
// need not wait for the writes of other keys, which may be very large.
//
// A table holds, for each group of keys by hash, a ring position after its last write. Keys that
// share an entry also share a shard, so the shard's lock keeps the positions in order.

/** The number of table entries. It is a power of two, and a multiple of the number of shards. */
const ENTRIES = 65_536;
/** The index of an additional entry, for writes that concern all keys. */
const ALL_KEYS = ENTRIES;
export const UNCOMMITTED_KEYS_BYTES = (ENTRIES + 2) * 4;
/** A WAL record with more keys than this counts as a write of all keys. */
const RECORD_KEYS_MAX = 16_384;

/** The ring's cursors, which wrap as int32. */
export interface RingCursors {
  readonly tail: number;
  isSynced(cursor: number): boolean;
}

export class UncommittedKeys {
  readonly #positions: Int32Array;
  readonly #ring: RingCursors;
  /** The hashes of the keys in this thread's unpublished WAL record. */
  readonly #hashes: number[] = [];
  #hasAll = false;

  constructor(memory: SharedArrayBuffer, offsetBytes: number, ring: RingCursors) {
    this.#positions = new Int32Array(memory, offsetBytes, ENTRIES + 1);
    this.#ring = ring;
  }

  /** Notes that the unpublished WAL record changes the key with this hash. */
  add(hash: number): void {
    if (this.#hashes.length < RECORD_KEYS_MAX) this.#hashes.push(hash);
    else this.#hasAll = true;
  }

  /** Notes that the unpublished WAL record may change the result of any command. */
  addAll(): void {
    this.#hasAll = true;
  }

  /**
   * Marks the noted keys as uncommitted. Call it once their record is in the ring, with its shards
   * still locked.
   */
  publish(): void {
    const hashes = this.#hashes, { tail } = this.#ring;
    while (hashes.length > 0) this.#positions[hashes.pop()! & (ENTRIES - 1)] = tail;
    if (this.#hasAll) this.publishAll();
    this.#hasAll = false;
  }

  /** Makes all commands depend on the ring's current contents. Needs no lock. */
  publishAll(): void {
    const positions = this.#positions;
    for (;;) {
      // The tail is read after the old position, so the position never moves back.
      const old = Atomics.load(positions, ALL_KEYS);
      if (Atomics.compareExchange(positions, ALL_KEYS, old, this.#ring.tail) === old) return;
    }
  }

  /** Whether a write that concerns all keys may be uncommitted. */
  get hasAll(): boolean {
    return this.#isUncommitted(ALL_KEYS);
  }

  /** Returns whether the key with this hash may have an uncommitted write. Call after reading it. */
  has(hash: number): boolean {
    return this.#isUncommitted(hash & (ENTRIES - 1));
  }

  /**
   * Whether an entry's last write is uncommitted. A position that seems to be beyond the tail
   * counts as committed, because it is so old that the cursors have wrapped since.
   */
  #isUncommitted(entry: number): boolean {
    const position = Atomics.load(this.#positions, entry), ring = this.#ring;
    return !ring.isSynced(position) && ((ring.tail - position) | 0) >= 0;
  }
}
