// The memory that rows of all search indexes are in: pages that an index takes and gives back, and a slot for each index.
//
// It is a memory of WebAssembly, because a search is a loop of its instructions; all workers share it. Page 0 has the header
// and the slots. Rows count as used memory of the store, in whole pages.
import type { Store } from "../store/store.ts";
import { ROW_PAGE_BYTES } from "./row_layout.ts";

const ACCOUNT_UNITS = ROW_PAGE_BYTES / 4096;
const PAGE_WORDS = ROW_PAGE_BYTES / 4;
/** Above 2^31 every access of a view takes 25 times as long. */
const BYTES_MAX = 2 ** 31;
const BYTES_MIN = 2 ** 24;

// Words of the header.
const LOCK = 0;
const PAGES_USED = 1;
/** The first free page, whose first word has the next one; 0: none. */
const FREE = 2;

const SLOTS_AT = 64;
export const SLOT_WORDS = 64;
export const INDEXES_MAX = 128;

// Words of a slot.
export const ID = 0;
export const ROWS_LOCK = 1;
/** Whether all entries that were there before have their rows: one of the values below. */
export const STATE = 2;
export const NEW = 0;
export const BEING_FILLED = 1;
export const FILLED = 2;
export const ROWS = 3;
export const DIRECTORY = 4;
export const CHAINS = 5;
/** Hashes that could not be indexed, and searches. */
export const FAILURES = 6;
export const SEARCHES = 7;
export const CHAIN_PAGES = 8;
export const ROW_PAGES = 9;
export const CODE_PAGES = 10;
/** Rows that were removed. */
export const REMOVALS = 11;
/** A float32: the largest tilt of a code (`sign_code.ts`). */
export const TILT = 12;
/** A float32 for each vector field: the farthest that a row is from what it stands for; and for each the longest vector. */
export const FARTHEST = 32;
export const LONGEST = 48;
export const VECTOR_FIELDS_MAX = LONGEST - FARTHEST;

const SPINS_MAX = 1000;
const WAIT_MS = 100;

/**
 * Reserves the memory: for as many rows as a cache of that size may have. Null if the system grants no address space, and
 * then there are no search indexes.
 */
export function createRowMemory(maxmemoryBytes: number): WebAssembly.Memory | null {
  const pages = rowReservationBytes(maxmemoryBytes) / ROW_PAGE_BYTES;
  try {
    return new WebAssembly.Memory({ initial: pages, maximum: pages, shared: true });
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}

/** The address space that `createRowMemory()` reserves. */
export function rowReservationBytes(maxmemoryBytes: number): number {
  return Math.max(BYTES_MIN, Math.min(BYTES_MAX, 2 ** Math.ceil(Math.log2(maxmemoryBytes))));
}

export class RowMemory {
  readonly words: Int32Array<SharedArrayBuffer>;
  readonly floats: Float32Array<SharedArrayBuffer>;
  readonly numbers: Float64Array<SharedArrayBuffer>;
  readonly bytes: Uint8Array<SharedArrayBuffer>;
  readonly shorts: Uint16Array<SharedArrayBuffer>;
  readonly #pageCount: number;

  constructor(readonly memory: WebAssembly.Memory, readonly store: Store) {
    const buffer = memory.buffer as unknown as SharedArrayBuffer;
    this.words = new Int32Array(buffer);
    this.floats = new Float32Array(buffer);
    this.numbers = new Float64Array(buffer);
    this.bytes = new Uint8Array(buffer);
    this.shorts = new Uint16Array(buffer);
    this.#pageCount = buffer.byteLength / ROW_PAGE_BYTES;
  }

  /** Word of the slot of the index with this id, which is made if there is none; 0: all are taken. */
  slotOf(id: number): number {
    const { words } = this, end = SLOTS_AT + INDEXES_MAX * SLOT_WORDS;
    let free = 0;
    this.lock(LOCK);
    for (let slot = SLOTS_AT; slot < end; slot += SLOT_WORDS) {
      if (words[slot + ID] === id) {
        this.unlock(LOCK);
        return slot;
      }
      if (words[slot + ID] === 0 && free === 0) free = slot;
    }
    if (free !== 0) {
      words.fill(0, free, free + SLOT_WORDS);
      words[free + ID] = id;
    }
    this.unlock(LOCK);
    return free;
  }

  /** Slots of the indexes that there are. */
  slots(): number[] {
    const found: number[] = [];
    for (let i = 0; i < INDEXES_MAX; i++) {
      const slot = SLOTS_AT + i * SLOT_WORDS;
      if (Atomics.load(this.words, slot + ID) !== 0) found.push(slot);
    }
    return found;
  }

  /** The number of a page that nobody has, with any content; 0: there is none left. */
  take(): number {
    const { words } = this;
    this.lock(LOCK);
    let page = words[FREE];
    if (page !== 0) words[FREE] = words[page * PAGE_WORDS];
    else if (words[PAGES_USED] + 1 < this.#pageCount) page = ++words[PAGES_USED];
    this.unlock(LOCK);
    // Beyond the limit too: the entry is stored already, and others are evicted then.
    if (page !== 0) this.store.account.force(ACCOUNT_UNITS);
    return page;
  }

  give(page: number): void {
    const { words } = this;
    this.lock(LOCK);
    words[page * PAGE_WORDS] = words[FREE];
    words[FREE] = page;
    this.unlock(LOCK);
    this.store.account.force(-ACCOUNT_UNITS);
  }

  /** For some microseconds; may be called with a shard locked, and then no shard is locked before `unlock()`. */
  lock(word: number): void {
    const { words } = this;
    for (let spins = 0; Atomics.compareExchange(words, word, 0, 1) !== 0; spins++) {
      if (spins > SPINS_MAX) Atomics.wait(words, word, 1, WAIT_MS);
    }
  }

  unlock(word: number): void {
    Atomics.store(this.words, word, 0);
    Atomics.notify(this.words, word, 1);
  }
}
