// The first pages of an index's heap, in which objects of all sizes lie side by side. With slabs
// alone, even an index of a few documents would take a page for each of some thirty size classes.
//
//   object   its size in words · padding | its words
//
// A size class takes up to one page of this memory in total, and gets slabs after that. A freed
// object is reused by its size class, and the pages are released once all objects are free.
import { type IndexMemory, PAGE_WORDS, SLOT } from "./index_memory.ts";

/** Two words, so that addresses stay even. */
const HEADER_WORDS = 2;
/** Word offsets in the state of a size class: its first free object, and the words it has taken. */
const FREE_AT = 0;
const TAKEN_AT = 1;
const CLASS_WORDS = 2;
/** Word offsets in the state of the index: its newest page, its live objects and its classes. */
const PAGE_AT = 0;
const LIVE_AT = 1;
const CLASSES_AT = 2;

/** The operations on whole pages that the heap provides. */
export interface PageSource {
  /** Takes a page, and links it to the page `previous`. Throws if there is none. */
  takeMixedPage(previous: number): number;
  /** Returns the address of the page's next `wordCount` untouched words, or 0 if it has too few. */
  extend(page: number, wordCount: number): number;
  /** Releases a page and all pages before it. */
  releaseMixedPages(page: number): void;
}

export class MixedPages {
  readonly #words: Int32Array;
  readonly #state: number;
  readonly #pages: PageSource;

  constructor({ words }: IndexMemory, slot: number, pages: PageSource) {
    this.#words = words;
    this.#state = slot + SLOT.mixedPages;
    this.#pages = pages;
  }

  /** Returns the address of `size` words, or 0 if their size class has used up its share. */
  allocate(size: number, sizeClass: number): number {
    const words = this.#words;
    const state = this.#stateOf(sizeClass);
    let address = words[state + FREE_AT];
    if (address !== 0) {
      words[state + FREE_AT] = words[address];
    } else if (words[state + TAKEN_AT] < PAGE_WORDS) {
      address = this.#append(HEADER_WORDS + size) + HEADER_WORDS;
      words[address - HEADER_WORDS] = size;
      words[state + TAKEN_AT] += HEADER_WORDS + size;
    } else return 0;
    words[this.#state + LIVE_AT]++;
    return address;
  }

  sizeOf(address: number): number {
    return this.#words[address - HEADER_WORDS];
  }

  free(address: number, sizeClass: number): void {
    const words = this.#words;
    const state = this.#stateOf(sizeClass);
    words[address] = words[state + FREE_AT];
    words[state + FREE_AT] = address;
    words[this.#state + LIVE_AT]--;
    if (words[this.#state + LIVE_AT] > 0) return;
    this.#pages.releaseMixedPages(words[this.#state + PAGE_AT]);
    words.fill(0, this.#state, this.#state + SLOT.end - SLOT.mixedPages);
  }

  #append(wordCount: number): number {
    const newest = this.#words[this.#state + PAGE_AT];
    const address = newest === 0 ? 0 : this.#pages.extend(newest, wordCount);
    if (address !== 0) return address;
    const page = this.#pages.takeMixedPage(newest);
    this.#words[this.#state + PAGE_AT] = page;
    return this.#pages.extend(page, wordCount);
  }

  #stateOf(sizeClass: number): number {
    return this.#state + CLASSES_AT + sizeClass * CLASS_WORDS;
  }
}
