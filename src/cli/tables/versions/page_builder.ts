// Builds a version's pages from its shuffled rows, in the order of their numbers.
import type { PageDirectory } from "../../../tables/page_directory.ts";
import { FIRST_END, type PageScheme } from "../../../tables/page_format.ts";
import type { RowLayout } from "../../../tables/row_layout.ts";
import { copyWords, WordBuffer } from "../../../tables/word_buffer.ts";
import { Partition } from "./partition.ts";
import { PARTITIONS, type Shuffle } from "./shuffle.ts";

export interface BuiltPage {
  readonly number: number;
  /** They are valid until the next page is built. */
  readonly bytes: Uint8Array;
  readonly rowCount: number;
}

export function* buildPages(
  shuffle: Shuffle,
  layout: RowLayout,
  scheme: PageScheme,
  directory: PageDirectory,
): Generator<BuiltPage> {
  const rows = new Partition(shuffle, layout);
  const page = new OpenPage(scheme, layout);
  for (let partition = 0; partition < PARTITIONS; partition++) {
    const sorted = rows.sort(partition, directory);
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
  #words: WordBuffer;
  #end: number;
  #rowCount = 0;
  /** The first bin whose end is not yet known. */
  #bin = 0;

  constructor(readonly scheme: PageScheme, readonly layout: RowLayout) {
    this.#words = WordBuffer.of(4 * scheme.headerWords);
    this.#end = scheme.headerWords;
  }

  /** Adds the rows from `sorted[next]` on, and returns the index of the first on a later page. */
  fill(from: WordBuffer, sorted: Int32Array, next: number): number {
    const { scheme, layout: { rowWords } } = this;
    for (; next < sorted.length; next++) {
      const start = sorted[next];
      const bin = from.i32[start - 1];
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
    const page = {
      number,
      bytes: this.#words.u8.subarray(0, 4 * this.#end),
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
