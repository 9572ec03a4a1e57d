// Builds a version's pages from its shuffled rows, in the order of their numbers.
import { BIN_BITS_MAX, FIRST_END, PageScheme } from "../../../tables/page_format.ts";
import { PAGES_MAX } from "../../../tables/manifest.ts";
import type { RowLayout } from "../../../tables/row_layout.ts";
import { copyWords, WordBuffer } from "../../../tables/word_buffer.ts";
import { Partition } from "./partition.ts";
import { PARTITIONS, type Shuffle } from "./shuffle.ts";

/** Shorter pages take more memory for their headers and keys, and longer ones are slower to search. */
const PAGE_BYTES = 4000;
/**
 * Pages of at least this many rows are padded to this fraction of their mean size. The few shorter ones
 * would each start a slab of their own size class in every shard, which takes 1.5 % more memory.
 */
const PADDED_ROWS_MIN = 16;
const PADDED_FRACTION = 0.75;
/** The most rows per bin on average, unless the rows are short. More bins would only take memory. */
const BIN_ROWS = 1.25;

export interface BuiltPage {
  readonly number: number;
  /** They are valid until the next page is built. */
  readonly bytes: Uint8Array;
  readonly rowCount: number;
}

export function schemeOf(id: string, { rowBytes, rowCount }: Shuffle): PageScheme {
  const pageCount = Math.max(1, Math.min(rowCount, Math.ceil(rowBytes / PAGE_BYTES), PAGES_MAX));
  const binBits = Math.ceil(Math.log2(rowCount / pageCount / BIN_ROWS));
  return new PageScheme(id, pageCount, Math.max(0, Math.min(binBits, BIN_BITS_MAX)));
}

export function* buildPages(
  shuffle: Shuffle,
  layout: RowLayout,
  scheme: PageScheme,
): Generator<BuiltPage> {
  const rows = new Partition(shuffle, layout);
  const isPadded = shuffle.rowCount >= PADDED_ROWS_MIN * scheme.pageCount;
  const meanWords = shuffle.rowBytes / 4 / scheme.pageCount;
  const page = new OpenPage(scheme, layout, isPadded ? Math.floor(PADDED_FRACTION * meanWords) : 0);
  for (let partition = 0; partition < PARTITIONS; partition++) {
    const sorted = rows.sort(partition, scheme);
    let next = page.fill(rows.words, sorted, 0);
    while (next < sorted.length) {
      yield page.close();
      next = page.fill(rows.words, sorted, next);
    }
  }
  while (page.number < scheme.pageCount) yield page.close();
}

/** A page's rows may come from several partitions. */
class OpenPage {
  number = 0;
  #words: WordBuffer = WordBuffer.of(2 * PAGE_BYTES);
  #end: number;
  #rowCount = 0;
  /** The first bin whose end is not yet known. */
  #bin = 0;

  constructor(readonly scheme: PageScheme, readonly layout: RowLayout, readonly wordsMin: number) {
    this.#end = scheme.headerWords;
  }

  /** Adds the rows from `sorted[next]` on, and returns the index of the first on a later page. */
  fill(from: WordBuffer, sorted: Int32Array, next: number): number {
    const { scheme, layout: { rowWords } } = this;
    for (; next < sorted.length; next++) {
      const start = sorted[next];
      const bin = scheme.binOf(from.i32[start - 1]);
      if (bin >> scheme.binBits !== this.number) break;
      this.#endBins(bin & scheme.binMask);
      const words = rowWords || from.i32[start];
      this.#words = this.#words.withCapacity(4 * (this.#end + words), 4 * this.#end);
      copyWords(from, start, start + words, this.#words, this.#end);
      this.#end += words;
      this.#rowCount++;
    }
    return next;
  }

  close(): BuiltPage {
    const { number, scheme } = this;
    this.#endBins(scheme.binMask + 1);
    scheme.seal(this.#words.i32, 0, number);
    const words = Math.max(this.#end, this.wordsMin);
    this.#words = this.#words.withCapacity(4 * words, 4 * this.#end);
    this.#words.i32.fill(0, this.#end, words);
    const page = {
      number,
      bytes: this.#words.u8.subarray(0, 4 * words),
      rowCount: this.#rowCount,
    };
    this.number++;
    this.#end = scheme.headerWords;
    this.#rowCount = 0;
    this.#bin = 0;
    return page;
  }

  #endBins(end: number): void {
    for (; this.#bin < end; this.#bin++) this.#words.i32[FIRST_END + this.#bin] = this.#end;
  }
}
