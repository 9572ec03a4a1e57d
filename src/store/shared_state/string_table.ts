// A table of named byte strings shared by all threads, for scripts, function libraries and search
// index definitions.
//
//   header   lock · end · generation · changes · evictable texts · compactions · dead bytes
//   text     lengths of the whole, name and text · last use (0: pinned) | name | text
//
// Texts are appended at multiples of 4 bytes, so each thread updates its index from where it last
// stopped. A removal appends a tombstone. The table is compacted when half of it is dead or space
// runs out, and every thread then rereads it. The lock is held for one copy or one compaction.
import { shortAscii } from "../../bytes/latin1.ts";
import { pooledCopy } from "../../bytes/pooled_arrays.ts";

const LOCK_AT = 0;
const END_AT = 1;
const GENERATION_AT = 2;
const CHANGES_AT = 3;
const EVICTABLE_COUNT_AT = 4;
const COMPACTIONS_AT = 5;
/** Bytes of removed texts and of tombstones. */
const DEAD_BYTES_AT = 6;
const EVICTED_COUNT_AT = 7;
/** The text length that marks a tombstone. */
const TOMBSTONE = -1;
const HEADER_BYTES = 64;
const TEXT_HEADER_BYTES = 16;
/** The table's address space, which becomes resident on use. */
export const STRING_TABLE_BYTES = 67_108_864;
const WAIT_MS = 100;
/**
 * The maximum number of evictable texts. Each takes heap in every thread's index, so a byte limit
 * is not enough. At this count, half of them are evicted.
 */
export const EVICTABLE_TEXTS_MAX = 8_192;

export function createStringTableMemory(sizeBytes: number = STRING_TABLE_BYTES): SharedArrayBuffer {
  const memory = new SharedArrayBuffer(sizeBytes);
  new Int32Array(memory)[END_AT] = HEADER_BYTES;
  return memory;
}

/** How far a caller of `changedNames()` has read. */
export class StringTableCursor {
  compactions = -1;
  end = HEADER_BYTES;
}

/** One thread's view of the table. */
export class StringTable {
  readonly #words: Int32Array;
  readonly #bytes: Uint8Array;
  /** The offset of each text that this thread has indexed, in ascending order. */
  readonly #offsets = new Map<string, number>();
  #knownEnd = HEADER_BYTES;
  #knownCompactions = 0;
  #knownChanges = 0;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Int32Array(memory);
    this.#bytes = new Uint8Array(memory);
  }

  /** A counter that changes whenever a text is removed or replaced. Reading it takes no lock. */
  get generation(): number {
    return this.#words[GENERATION_AT];
  }

  /** A counter that changes on every modification. Reading it takes no lock. */
  get changes(): number {
    return this.#words[CHANGES_AT];
  }

  get size(): number {
    return this.#currentOffsets().size;
  }

  get names(): string[] {
    return this.#withLock(() => [...this.#offsets.keys()]);
  }

  /** The names of the texts that are never evicted. */
  get pinnedNames(): string[] {
    const isPinned = (name: string) => this.#words[this.#offsets.get(name)! / 4 + 3] === 0;
    return this.#withLock(() => [...this.#offsets.keys()].filter(isPinned));
  }

  get usedBytes(): number {
    return Atomics.load(this.#words, END_AT) - HEADER_BYTES - this.#words[DEAD_BYTES_AT];
  }

  /** Whether `lengthBytes` more of texts and names fit without evicting any. */
  fits(lengthBytes: number): boolean {
    return this.usedBytes + lengthBytes < this.#bytes.length - HEADER_BYTES;
  }

  /**
   * Returns the names that were added, replaced or removed since `cursor`, and advances the cursor.
   * If `isComplete` is true, the result has all names instead, and anything may have changed.
   */
  changedNames(cursor: StringTableCursor): { names: Set<string>; isComplete: boolean } {
    return this.#withLock(() => {
      const words = this.#words, names = new Set<string>();
      const isComplete = cursor.compactions !== words[COMPACTIONS_AT];
      for (
        let at = isComplete ? HEADER_BYTES : cursor.end;
        at < words[END_AT];
        at += words[at / 4]
      ) {
        const name = this.#nameAt(at);
        names.delete(name);
        names.add(name);
      }
      cursor.compactions = words[COMPACTIONS_AT];
      cursor.end = words[END_AT];
      return { names, isComplete };
    });
  }

  has(name: string): boolean {
    return this.#currentOffsets().has(name);
  }

  /** Returns a copy of the text, or null if it does not exist. */
  find(name: string): Uint8Array<ArrayBuffer> | null {
    return this.#copy(name, (bytes, start, end) => new Uint8Array(bytes.subarray(start, end)));
  }

  /** Like `find()`, but faster, for a copy that is not kept. See `pooled_arrays.ts`. */
  findPooled(name: string): Uint8Array | null {
    return this.#copy(name, pooledCopy);
  }

  #copy(name: string, copy: typeof pooledCopy): Uint8Array<ArrayBuffer> | null {
    return this.#withLock(() => {
      const at = this.#offsets.get(name);
      if (at === undefined) return null;
      const start = at + TEXT_HEADER_BYTES + this.#words[at / 4 + 1];
      return copy(this.#bytes, start, start + this.#words[at / 4 + 2]);
    });
  }

  /**
   * Adds or replaces a text. With `isEvictable` it may be evicted, in LRU order. Returns false if
   * the table is full.
   */
  put(name: string, text: Uint8Array, isEvictable = false): boolean {
    const encoded = encoder.encode(name);
    const length = (TEXT_HEADER_BYTES + encoded.length + text.length + 3) & ~3;
    return this.#withLock(() => {
      this.#remove(name);
      if (this.#knownEnd + length > this.#bytes.length && this.#words[DEAD_BYTES_AT] > 0) {
        this.#keepOnly(() => true);
      }
      if (isEvictable && this.#words[EVICTABLE_COUNT_AT] >= EVICTABLE_TEXTS_MAX) this.#evictHalf();
      while (this.#knownEnd + length > this.#bytes.length && this.#words[EVICTABLE_COUNT_AT] > 0) {
        this.#evictHalf();
      }
      const at = this.#knownEnd;
      if (at + length > this.#bytes.length) return false;
      this.#words.set(
        [length, encoded.length, text.length, isEvictable ? this.#useStamp : 0],
        at / 4,
      );
      if (isEvictable) this.#words[EVICTABLE_COUNT_AT]++;
      this.#bytes.set(encoded, at + TEXT_HEADER_BYTES);
      this.#bytes.set(text, at + TEXT_HEADER_BYTES + encoded.length);
      Atomics.store(this.#words, END_AT, at + length);
      Atomics.add(this.#words, CHANGES_AT, 1);
      return true;
    });
  }

  /** Pins a text, so that it is never evicted. */
  keep(name: string): void {
    this.#withLock(() => {
      const at = this.#offsets.get(name);
      if (at === undefined || this.#words[at / 4 + 3] === 0) return;
      this.#words[at / 4 + 3] = 0;
      this.#words[EVICTABLE_COUNT_AT]--;
    });
  }

  /** Marks a text as recently used. Returns false if it does not exist. */
  touch(name: string): boolean {
    return this.#withLock(() => {
      const at = this.#offsets.get(name);
      if (at === undefined) return false;
      if (this.#words[at / 4 + 3] !== 0) this.#words[at / 4 + 3] = this.#useStamp;
      return true;
    });
  }

  /** Removes a text. Returns false if it does not exist. */
  remove(name: string): boolean {
    return this.#withLock(() => this.#remove(name));
  }

  #remove(name: string): boolean {
    const words = this.#words, at = this.#offsets.get(name), end = this.#knownEnd;
    if (at === undefined) return false;
    const nameBytes = words[at / 4 + 1], length = (TEXT_HEADER_BYTES + nameBytes + 3) & ~3;
    const deadBytes = words[DEAD_BYTES_AT] + words[at / 4] + length;
    if (deadBytes * 2 > end - HEADER_BYTES || end + length > this.#bytes.length) {
      this.#keepOnly((each) => each !== name);
      return true;
    }
    words.set([length, nameBytes, TOMBSTONE, 0], end / 4);
    this.#bytes.copyWithin(
      end + TEXT_HEADER_BYTES,
      at + TEXT_HEADER_BYTES,
      at + TEXT_HEADER_BYTES + nameBytes,
    );
    if (words[at / 4 + 3] !== 0) words[EVICTABLE_COUNT_AT]--;
    words[DEAD_BYTES_AT] = deadBytes;
    Atomics.store(words, END_AT, end + length);
    Atomics.add(words, GENERATION_AT, 1);
    Atomics.add(words, CHANGES_AT, 1);
    this.#updateIndex();
    return true;
  }

  clear(): void {
    this.#withLock(() => this.#keepOnly(() => false));
  }

  /**
   * The LRU timestamp of a use, derived from the count of changes. It is never 0, which marks a
   * pinned text.
   */
  get #useStamp(): number {
    return this.#words[CHANGES_AT] << 1 | 1;
  }

  /** Evicts the older half of the evictable texts, rounded up. Requires the lock. */
  #evictHalf(): void {
    const now = this.#useStamp, evictable: { name: string; age: number }[] = [];
    for (const [name, at] of this.#offsets) {
      const stamp = this.#words[at / 4 + 3];
      if (stamp !== 0) evictable.push({ name, age: (now - stamp) >>> 0 });
    }
    evictable.sort((a, b) => a.age - b.age);
    const evicted = new Set(evictable.slice(evictable.length >>> 1).map(({ name }) => name));
    this.#keepOnly((name) => !evicted.has(name));
    this.#words[EVICTED_COUNT_AT] += evicted.size;
  }

  get evictedCount(): number {
    return this.#words[EVICTED_COUNT_AT] >>> 0;
  }

  /** Compacts the table, keeping the texts for which `shouldKeep` is true. Requires the lock. */
  #keepOnly(shouldKeep: (name: string) => boolean): void {
    const words = this.#words;
    let to = HEADER_BYTES;
    words[EVICTABLE_COUNT_AT] = 0;
    for (const [name, at] of this.#offsets) {
      if (!shouldKeep(name)) continue;
      if (words[at / 4 + 3] !== 0) words[EVICTABLE_COUNT_AT]++;
      const length = words[at / 4];
      this.#bytes.copyWithin(to, at, at + length);
      to += length;
    }
    words[DEAD_BYTES_AT] = 0;
    words[COMPACTIONS_AT]++;
    Atomics.store(words, END_AT, to);
    Atomics.add(words, GENERATION_AT, 1);
    Atomics.add(words, CHANGES_AT, 1);
    this.#updateIndex();
  }

  /** Indexes the texts that were appended since the last call. Requires the lock. */
  #updateIndex(): void {
    const words = this.#words;
    if (words[COMPACTIONS_AT] !== this.#knownCompactions) {
      this.#knownCompactions = words[COMPACTIONS_AT];
      this.#knownEnd = HEADER_BYTES;
      this.#offsets.clear();
    }
    for (let at = this.#knownEnd; at < words[END_AT]; at += words[at / 4]) {
      if (words[at / 4 + 2] === TOMBSTONE) this.#offsets.delete(this.#nameAt(at));
      else this.#offsets.set(this.#nameAt(at), at);
    }
    this.#knownEnd = words[END_AT];
    this.#knownChanges = words[CHANGES_AT];
  }

  /** Returns the index, for its names only. Takes the lock only if the table has changed. */
  #currentOffsets(): ReadonlyMap<string, number> {
    const isCurrent = Atomics.load(this.#words, CHANGES_AT) === this.#knownChanges;
    return isCurrent ? this.#offsets : this.#withLock(() => this.#offsets);
  }

  #nameAt(at: number): string {
    const start = at + TEXT_HEADER_BYTES, end = start + this.#words[at / 4 + 1];
    const name = pooledCopy(this.#bytes, start, end);
    return shortAscii(name, 0, name.length) ?? decoder.decode(name);
  }

  #withLock<Result>(use: () => Result): Result {
    const words = this.#words;
    while (Atomics.compareExchange(words, LOCK_AT, 0, 1) !== 0) {
      Atomics.wait(words, LOCK_AT, 1, WAIT_MS);
    }
    try {
      this.#updateIndex();
      return use();
    } finally {
      Atomics.store(words, LOCK_AT, 0);
      Atomics.notify(words, LOCK_AT, 1);
    }
  }
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();
