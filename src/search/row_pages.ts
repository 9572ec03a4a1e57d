// The pages that one search index has, and the numbers in its slot: where things are, not what they mean.
//
// Its directory is a page of numbers of 16 bits: pages of chains, places of the rows that were removed last (32 bits each),
// pages of codes, and pages of rows.
import { loadAcquire, loadAfterReads, storeRelease } from "../runtime/seqlock.ts";
import { ROW_PAGE_BYTES } from "./row_layout.ts";
import * as M from "./row_memory.ts";
import type { RowMemory } from "./row_memory.ts";

const PAGE_WORDS = ROW_PAGE_BYTES / 4;
const PAGE_SHORTS = ROW_PAGE_BYTES / 2;
const CHAIN_PAGES_MAX = 1536;
const PLACES_AT = CHAIN_PAGES_MAX / 2;
/** A power of two. */
const PLACES = 256;
const CODE_PAGES_AT = CHAIN_PAGES_MAX + PLACES * 2;
const CODE_PAGES_MAX = 4096;
const ROW_PAGES_AT = CODE_PAGES_AT + CODE_PAGES_MAX;
/** Some more may be noted while they are read. */
const PLACES_READ_MAX = PLACES * 3 / 4;

export class RowPages {
  constructor(readonly memory: RowMemory, readonly slot: number) {}

  /** One of the numbers in its slot. The rows and pages that it counts are visible afterwards. */
  number(word: number): number {
    return loadAcquire(this.memory.words, this.slot + word);
  }

  add(word: number, count: number): void {
    Atomics.add(this.memory.words, this.slot + word, count);
  }

  /** Loaded after the rows read so far: a search that missed a row because it moved finds it at its new place. */
  get count(): number {
    return loadAfterReads(this.memory.words, this.slot + M.ROWS);
  }

  /** Bytes of memory that it has. */
  get usedBytes(): number {
    const isThere = this.number(M.DIRECTORY) === 0 ? 0 : 1;
    const pages = this.number(M.ROW_PAGES) + this.number(M.CODE_PAGES) + this.number(M.CHAIN_PAGES);
    return (pages + isThere) * ROW_PAGE_BYTES;
  }

  get pageCount(): number {
    return this.number(M.ROW_PAGES);
  }

  /** The page that has rows from `number * rowsPerPage` on; any number where rows go meanwhile. */
  pageAt(number: number): number {
    return this.memory.shorts[this.#directory + ROW_PAGES_AT + number];
  }

  /** The same for a page of codes. */
  codePageAt(number: number): number {
    return this.memory.shorts[this.#directory + CODE_PAGES_AT + number];
  }

  /**
   * Places of the rows that were removed since there were `removals` of them. Another row may have come to each. Null: they
   * were too many to be known.
   */
  placesSince(removals: number): number[] | null {
    // The number begins anew after 2^32.
    const { words } = this.memory;
    const count = (loadAfterReads(words, this.slot + M.REMOVALS) - removals) | 0;
    if (count > PLACES_READ_MAX || count < 0) return null;
    return Array.from({ length: count }, (_, i) => words[this.#placeWord(removals + i)]);
  }

  // ---- with the rows locked ---------------------------------------------------------------------------

  protected set(word: number, value: number): void {
    storeRelease(this.memory.words, this.slot + word, value);
  }

  protected chainPageAt(number: number): number {
    return this.memory.shorts[this.#directory + number];
  }

  /** False, as of the next two: there is no page left. */
  protected addChainPage(): boolean {
    const page = this.#addPage(M.CHAIN_PAGES, 0, CHAIN_PAGES_MAX);
    this.memory.words.fill(0, page * PAGE_WORDS, page === 0 ? 0 : (page + 1) * PAGE_WORDS);
    return page !== 0;
  }

  protected addCodePage(): boolean {
    return this.#addPage(M.CODE_PAGES, CODE_PAGES_AT, CODE_PAGES_MAX) !== 0;
  }

  protected addRowPage(): boolean {
    return this.#addPage(M.ROW_PAGES, ROW_PAGES_AT, PAGE_SHORTS - ROW_PAGES_AT) !== 0;
  }

  /** A row has gone, and another one may have its place now. */
  protected noteRemoval(row: number): void {
    this.memory.words[this.#placeWord(this.number(M.REMOVALS))] = row;
    this.add(M.REMOVALS, 1);
  }

  get #directory(): number {
    return this.number(M.DIRECTORY) * PAGE_SHORTS;
  }

  #placeWord(removal: number): number {
    return this.number(M.DIRECTORY) * PAGE_WORDS + PLACES_AT + (removal & (PLACES - 1));
  }

  #addPage(countWord: number, at: number, countMax: number): number {
    const { memory } = this, count = this.number(countWord);
    const page = count === countMax ? 0 : memory.take();
    if (page === 0) return 0;
    memory.shorts[this.#directory + at + count] = page;
    this.set(countWord, count + 1);
    return page;
  }
}
