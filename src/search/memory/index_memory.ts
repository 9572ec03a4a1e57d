// The shared memory of all search indexes. It is WebAssembly memory, because vectors are compared
// by SIMD code.
//
//   header | a slot for each index | a table entry for each page | pages
//
// Addresses are indexes of 32-bit words. Byte indexes above 2^31 would make every access 25 times
// slower.
import { SEARCH_INDEXES_MAX } from "../../limits.ts";

export const PAGE_BYTES = 65_536;
export const PAGE_WORDS = PAGE_BYTES / 4;
const BYTES_MAX = 2 ** 32 - PAGE_BYTES;
/**
 * The smallest reservation. It is generous because each index has partly used pages, of which only
 * the used part counts as memory.
 */
const BYTES_MIN = 2 ** 28;

/**
 * The size of the first part of the memory, which uses no huge pages. Small indexes fit in it
 * entirely, and a huge page could waste up to 2 MiB on them.
 */
const SMALL_PAGES_BYTES = 2 ** 24;

// Word offsets in the header of the whole memory.
const LOCK_AT = 0;
/** The page at which the search for a free page starts. No page below it is free. */
const FREE_FROM_AT = 2;
/** The high-water mark of pages. Pages from this number on have never been used. */
const USED_TO_AT = 3;
const LAST_EPOCH_AT = 4;
/** The high-water mark of slots. Later ones are not even read, so that they take no memory. */
const SLOT_COUNT_AT = 5;
const HAS_HAD_GRAPH_AT = 6;
/**
 * The words of the queries' memory budget (`query_budget.ts`). They are accessed atomically, and
 * have a cache line of their own.
 */
export const BUDGET = {
  poolUnits: 16,
  nextTicket: 17,
  servedTicket: 18,
  transferUnits: 19,
} as const;

const ENTRY_WORDS = 8;
/**
 * The offset of the first word in a page's table entry. It holds the slot of the index that owns
 * the page, or 0 if the page is free. `index_heap.ts` defines the other words.
 */
const OWNER_AT = 0;
const NO_INDEX = -1;

/**
 * The word offsets in a slot, which is the header of one index. Unless noted, the words are guarded
 * by the slot's lock.
 */
export const SLOT = {
  /** The index's readers-writer lock. It takes two words, which survive the slot's reuse. */
  lock: 0,
  id: 2,
  /** A number that changes each time the slot is assigned to an index. */
  epoch: 3,
  /** Atomic: the ID of the last completed scan of existing keys, plus 1 so that 0 means none. */
  scanned: 4,
  /** Atomic: the ID of the last scan that was started, plus 1. */
  scanning: 5,
  /** Atomic: whether a thread is doing the index's background work. */
  isMaintained: 6,
  isOverflowed: 7,
  /** Atomic, 64 bits each: the number of queries, and their total time. */
  queries: 8,
  queryTimeUs: 10,
  /** Float64: the number of writes to the index so far. */
  sequence: 12,
  /** Float64: the sum of the documents' lengths. */
  totalLength: 14,
  accountUnits: 16,
  failures: 17,
  /** This word and the next two are the roots of crit-bit trees. */
  keys: 18,
  terms: 19,
  wordForms: 20,
  termCount: 21,
  postingCount: 22,
  cursors: 23,
  /** The table of document ids. */
  documents: 24,
  /** The list of terms that still lack their stem or phonetic code. */
  newTerms: 29,
  wordCount: 32,
  cursorPages: 33,
  /** Atomic: the ID of the scan that SKIPINITIALSCAN has skipped, plus 1. */
  skippedScan: 34,
  cursorCount: 35,
  /** The text of the last indexing failure: its length, followed by its bytes. */
  lastFailure: 36,
  sizeClasses: 96,
  vectors: 192,
  mixedPages: 512,
  end: 688,
} as const;

const SLOTS_AT = 64;
const TABLE_AT = SLOTS_AT + SEARCH_INDEXES_MAX * SLOT.end;

const WRITER_BIT = 1 << 30, WRITER_WAITS_BIT = 1 << 29;
const SPINS_MAX = 1000;
const WAIT_MS = 100;

/**
 * Reserves the address space. Returns null if the system refuses, and then there are no search
 * indexes.
 */
export function createIndexMemory(maxmemoryBytes: number): WebAssembly.Memory | null {
  const pages = indexReservationBytes(maxmemoryBytes) / PAGE_BYTES;
  try {
    return new WebAssembly.Memory({ initial: pages, maximum: pages, shared: true });
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}

export function indexReservationBytes(maxmemoryBytes: number): number {
  return Math.max(BYTES_MIN, Math.min(BYTES_MAX, 2 ** Math.ceil(Math.log2(maxmemoryBytes) + 1)));
}

export class IndexMemory {
  readonly buffer: SharedArrayBuffer;
  readonly words: Int32Array;
  readonly floats: Float32Array;
  /** The memory as float64s. The index of a value is half of its address. */
  readonly doubles: Float64Array;
  readonly counters: BigInt64Array;
  readonly #firstPage: number;
  readonly #pageCount: number;

  constructor(readonly memory: WebAssembly.Memory) {
    const buffer = this.buffer = memory.buffer as unknown as SharedArrayBuffer;
    this.words = new Int32Array(buffer);
    this.floats = new Float32Array(buffer);
    this.doubles = new Float64Array(buffer);
    this.counters = new BigInt64Array(buffer);
    this.#pageCount = buffer.byteLength / PAGE_BYTES;
    this.#firstPage = Math.ceil(this.entryOf(this.#pageCount) / PAGE_WORDS);
  }

  /**
   * The part of the memory that should use huge pages. Without them, a graph search has a TLB miss
   * for nearly every vector.
   */
  get denseBytes(): Uint8Array {
    return new Uint8Array(this.buffer, this.#firstPage * PAGE_BYTES + SMALL_PAGES_BYTES);
  }

  /** Whether any index has had an HNSW graph since the start. */
  get hasHadGraph(): boolean {
    return Atomics.load(this.words, HAS_HAD_GRAPH_AT) !== 0;
  }

  noteGraph(): void {
    Atomics.store(this.words, HAS_HAD_GRAPH_AT, 1);
  }

  /** A view of bytes at an address. */
  bytesAt(address: number, length: number): Uint8Array {
    return new Uint8Array(this.buffer, address * 4, length);
  }

  /** Returns the slot of the index with this id, assigning one if needed, or 0 if all are taken. */
  slotOf(id: number): number {
    this.lockWriting(LOCK_AT);
    const slot = this.#findSlot(id) || this.#assignSlot(id);
    this.unlockWriting(LOCK_AT);
    return slot;
  }

  #assignSlot(id: number): number {
    const { words } = this;
    const slot = this.#findSlot(0) || this.#slotsEnd;
    if (slot === TABLE_AT) return 0;
    if (slot === this.#slotsEnd) Atomics.add(words, SLOT_COUNT_AT, 1);
    words.fill(0, slot + SLOT.scanned, slot + SLOT.end);
    words[LAST_EPOCH_AT]++;
    Atomics.store(words, slot + SLOT.epoch, words[LAST_EPOCH_AT]);
    Atomics.store(words, slot + SLOT.id, id);
    return slot;
  }

  /** The address after the last slot that has ever been used. */
  get #slotsEnd(): number {
    return SLOTS_AT + Atomics.load(this.words, SLOT_COUNT_AT) * SLOT.end;
  }

  /** The slots that are in use. */
  slots(): { slot: number; id: number; epoch: number }[] {
    const { words } = this, found = [];
    this.lockRead(LOCK_AT);
    const end = this.#slotsEnd;
    for (let slot = SLOTS_AT; slot < end; slot += SLOT.end) {
      const id = Atomics.load(words, slot + SLOT.id);
      if (id !== 0) found.push({ slot, id, epoch: words[slot + SLOT.epoch] });
    }
    this.unlockRead(LOCK_AT);
    return found;
  }

  #findSlot(id: number): number {
    const end = this.#slotsEnd;
    for (let slot = SLOTS_AT; slot < end; slot += SLOT.end) {
      if (Atomics.load(this.words, slot + SLOT.id) === id) return slot;
    }
    return 0;
  }

  // ---- pages ------------------------------------------------------------------------------------

  /** The number of pages that the cursors of all indexes take. */
  get cursorPages(): number {
    return this.#sumOf(SLOT.cursorPages);
  }

  /** The number of cursors of all indexes. */
  get cursorCount(): number {
    return this.#sumOf(SLOT.cursorCount);
  }

  #sumOf(offset: number): number {
    let sum = 0;
    const end = this.#slotsEnd;
    for (let slot = SLOTS_AT; slot < end; slot += SLOT.end) {
      sum += Atomics.load(this.words, slot + offset);
    }
    return sum;
  }

  entryOf(page: number): number {
    return TABLE_AT + page * ENTRY_WORDS;
  }

  /**
   * Allocates `count` adjacent uninitialized pages and returns the first, or 0 if none are free.
   * Prefers low pages, because they are already resident.
   */
  takePages(count: number, owner = NO_INDEX): number {
    const { words } = this;
    this.lockWriting(LOCK_AT);
    let page = Math.max(words[FREE_FROM_AT], this.#firstPage), run = 0;
    while (page < this.#pageCount && words[this.entryOf(page) + OWNER_AT] !== 0) page++;
    words[FREE_FROM_AT] = page;
    for (; run < count && page < this.#pageCount; page++) {
      run = words[this.entryOf(page) + OWNER_AT] === 0 ? run + 1 : 0;
    }
    if (run === count) {
      for (let i = page - count; i < page; i++) words[this.entryOf(i) + OWNER_AT] = owner;
      words[USED_TO_AT] = Math.max(words[USED_TO_AT], page);
    }
    this.unlockWriting(LOCK_AT);
    return run === count ? page - count : 0;
  }

  /**
   * Frees those of the `count` pages from `first` on that belong to `owner`. By default it frees
   * all pages of `owner`.
   */
  releasePages(owner: number, first = this.#firstPage, count = Infinity): void {
    const { words } = this;
    this.lockWriting(LOCK_AT);
    for (let page = first; page < Math.min(first + count, words[USED_TO_AT]); page++) {
      if (words[this.entryOf(page) + OWNER_AT] === owner) words[this.entryOf(page) + OWNER_AT] = 0;
    }
    words[FREE_FROM_AT] = Math.min(words[FREE_FROM_AT], first);
    this.unlockWriting(LOCK_AT);
  }

  // ---- locks ------------------------------------------------------------------------------------
  //
  // A readers-writer lock is two words: its state, and the number of sleeping threads. Writers have
  // priority. It is not reentrant, and a thread that holds one never waits for a shard.

  lockRead(lock: number): void {
    for (let spins = 0;; spins++) {
      const state = Atomics.load(this.words, lock);
      if (state >= WRITER_WAITS_BIT) this.#wait(lock, state, spins);
      else if (Atomics.compareExchange(this.words, lock, state, state + 1) === state) return;
    }
  }

  unlockRead(lock: number): void {
    Atomics.sub(this.words, lock, 1);
    this.#wake(lock);
  }

  lockWriting(lock: number): void {
    for (let spins = 0;; spins++) {
      const state = Atomics.load(this.words, lock);
      if ((state & ~WRITER_WAITS_BIT) === 0) {
        if (Atomics.compareExchange(this.words, lock, state, WRITER_BIT) === state) return;
      } else if ((state & WRITER_WAITS_BIT) === 0) Atomics.or(this.words, lock, WRITER_WAITS_BIT);
      else this.#wait(lock, state, spins);
    }
  }

  unlockWriting(lock: number): void {
    Atomics.and(this.words, lock, ~WRITER_BIT);
    this.#wake(lock);
  }

  #wait(lock: number, state: number, spins: number): void {
    if (spins < SPINS_MAX) return;
    Atomics.add(this.words, lock + 1, 1);
    Atomics.wait(this.words, lock, state, WAIT_MS);
    Atomics.sub(this.words, lock + 1, 1);
  }

  #wake(lock: number): void {
    if (Atomics.load(this.words, lock + 1) !== 0) Atomics.notify(this.words, lock);
  }
}
