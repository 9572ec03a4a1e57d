// The allocator of one index: mixed pages for its first objects, then slabs of size classes, and
// runs of pages for large objects. The caller holds the index's lock for writing. Memory counts
// toward maxmemory in units of 4 KiB, as it is first used.
import { type IndexMemory, PAGE_WORDS, SLOT } from "./index_memory.ts";
import { MixedPages, type PageSource } from "./mixed_pages.ts";

export const UNIT_BYTES = 4096;
const UNIT_WORDS = UNIT_BYTES / 4;
const SLAB_WORDS_MAX = PAGE_WORDS / 2;

// Word offsets in a page's table entry. The last two link the slabs of one size class that have
// free space, or the mixed pages.
const OBJECT_WORDS_AT = 1, USED_AT = 2, UNTOUCHED_AT = 3, FREE_AT = 4, NEXT_AT = 5, PREVIOUS_AT = 6;

/** The object size of a mixed page. */
const MIXED = 0;

/** Thrown when the memory that is reserved for all indexes is exhausted. */
export class IndexOverflow extends Error {}

export interface MemoryAccount {
  /**
   * Charges 4 KiB units even beyond maxmemory, because the key being indexed is already stored.
   * Other keys are evicted to make up for it.
   */
  force(units: number): void;
}

export class IndexHeap implements PageSource {
  readonly words: Int32Array;
  readonly #mixed: MixedPages;

  constructor(
    readonly memory: IndexMemory,
    readonly slot: number,
    readonly account: MemoryAccount,
  ) {
    this.words = memory.words;
    this.#mixed = new MixedPages(memory, slot, this);
  }

  /** Returns the even address of at least `wordCount` uninitialized words. Throws IndexOverflow. */
  allocate(wordCount: number): number {
    if (wordCount > SLAB_WORDS_MAX) return this.#allocateRun(wordCount);
    const size = roundToClass(wordCount);
    return this.#mixed.allocate(size, classOf(size)) || this.#allocateInSlab(size);
  }

  #allocateInSlab(size: number): number {
    const { words } = this;
    const head = this.#slabListOf(size);
    if (words[head] === 0) this.#link(this.#takePages(1, size), head);
    const page = words[head], entry = this.memory.entryOf(page);
    let address = words[entry + FREE_AT];
    if (address !== 0) words[entry + FREE_AT] = words[address];
    else address = this.extend(page, size);
    if (++words[entry + USED_AT] === Math.floor(PAGE_WORDS / size)) this.#unlink(page, head);
    return address;
  }

  /** Frees an allocation. Does nothing for address 0. */
  free(address: number): void {
    if (address === 0) return;
    const { words } = this, page = Math.floor(address / PAGE_WORDS);
    const entry = this.memory.entryOf(page), size = words[entry + OBJECT_WORDS_AT];
    if (size === MIXED) return this.#mixed.free(address, classOf(this.#mixed.sizeOf(address)));
    if (size > SLAB_WORDS_MAX) return this.#release(page, size);
    const head = this.#slabListOf(size);
    if (words[entry + USED_AT]-- === Math.floor(PAGE_WORDS / size)) this.#link(page, head);
    words[address] = words[entry + FREE_AT];
    words[entry + FREE_AT] = address;
    if (words[entry + USED_AT] > 0) return;
    this.#unlink(page, head);
    this.#release(page, words[entry + UNTOUCHED_AT]);
  }

  /** Frees all memory of the index. The caller must clear the addresses in the index's slot. */
  freeAll(): void {
    this.memory.releasePages(this.slot);
    this.#charge(-this.words[this.slot + SLOT.accountUnits]);
  }

  extend(page: number, wordCount: number): number {
    const entry = this.memory.entryOf(page);
    const at = this.words[entry + UNTOUCHED_AT];
    if (at + wordCount > PAGE_WORDS) return 0;
    this.words[entry + UNTOUCHED_AT] = at + wordCount;
    this.#charge(unitsOf(at + wordCount) - unitsOf(at));
    return page * PAGE_WORDS + at;
  }

  takeMixedPage(previous: number): number {
    const page = this.#takePages(1, MIXED);
    this.words[this.memory.entryOf(page) + PREVIOUS_AT] = previous;
    return page;
  }

  releaseMixedPages(page: number): void {
    while (page !== 0) {
      const entry = this.memory.entryOf(page);
      // Another index may take the page as soon as it is released.
      const previous = this.words[entry + PREVIOUS_AT];
      this.#release(page, this.words[entry + UNTOUCHED_AT]);
      page = previous;
    }
  }

  #allocateRun(wordCount: number): number {
    const page = this.#takePages(Math.ceil(wordCount / PAGE_WORDS), wordCount);
    this.#charge(unitsOf(wordCount));
    return page * PAGE_WORDS;
  }

  #takePages(count: number, objectWords: number): number {
    const page = this.memory.takePages(count, this.slot), entry = this.memory.entryOf(page);
    if (page === 0) throw new IndexOverflow();
    this.words.fill(0, entry + USED_AT, entry + PREVIOUS_AT + 1);
    this.words[entry + OBJECT_WORDS_AT] = objectWords;
    return page;
  }

  #release(page: number, touchedWords: number): void {
    this.#charge(-unitsOf(touchedWords));
    this.memory.releasePages(this.slot, page, Math.ceil(touchedWords / PAGE_WORDS));
  }

  #charge(units: number): void {
    if (units === 0) return;
    this.words[this.slot + SLOT.accountUnits] += units;
    this.account.force(units);
  }

  #slabListOf(size: number): number {
    return this.slot + SLOT.sizeClasses + classOf(size);
  }

  #link(page: number, head: number): void {
    const { words, memory } = this, next = words[head];
    words[memory.entryOf(page) + NEXT_AT] = next;
    words[memory.entryOf(page) + PREVIOUS_AT] = 0;
    if (next !== 0) words[memory.entryOf(next) + PREVIOUS_AT] = page;
    words[head] = page;
  }

  #unlink(page: number, head: number): void {
    const { words, memory } = this, entry = memory.entryOf(page);
    const next = words[entry + NEXT_AT], previous = words[entry + PREVIOUS_AT];
    words[previous === 0 ? head : memory.entryOf(previous) + NEXT_AT] = next;
    if (next !== 0) words[memory.entryOf(next) + PREVIOUS_AT] = previous;
  }
}

/**
 * Returns log2 of the distance between size classes at this size. Classes are 2 words apart up to
 * 32 words, and from there on there are eight for each doubling.
 */
function stepShift(wordCount: number): number {
  return Math.max(1, 28 - Math.clz32(wordCount - 1));
}

/** Returns the number, from 1 to 80, of the size class that has this size. */
function classOf(size: number): number {
  const shift = stepShift(size);
  return (shift - 1) * 8 + (size >> shift);
}

export function roundToClass(wordCount: number): number {
  const shift = stepShift(wordCount);
  return ((wordCount - 1 >> shift) + 1) << shift;
}

function unitsOf(wordCount: number): number {
  return Math.ceil(wordCount / UNIT_WORDS);
}
