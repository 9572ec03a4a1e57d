// Builds a version's pages from its shuffled rows, in the order of their numbers.
import type { PageDirectory } from "../../tables/page_directory.ts";
import { FIRST_END, type PageScheme } from "../../tables/page_format.ts";
import type { RowLayout } from "../../tables/row_layout.ts";
import { copyWords, WordBuffer } from "../../tables/word_buffer.ts";
import { Partition, type SortedRows } from "./partition.ts";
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
    let next = page.fill(sorted, 0);
    while (next < sorted.starts.length) {
      yield page.close();
      page.startNext();
      next = page.fill(sorted, next);
    }
  }
  for (; page.number < scheme.pageCount; page.startNext()) yield page.close();
}

/** A page's rows may come from several partitions. */
class OpenPage {
  number = 0;
  #words: WordBuffer;
  #end: number;
  #rowCount = 0;

  constructor(readonly scheme: PageScheme, readonly layout: RowLayout) {
    this.#words = WordBuffer.of(4 * scheme.headerWords);
    this.#end = scheme.headerWords;
  }

  /** Adds the rows from `first` on, and returns the index of the first on a later page. */
  fill({ words: from, starts, places }: SortedRows, first: number): number {
    const { scheme: { binBits, binMask }, layout: { rowWords }, number } = this;
    let next = first;
    let end = this.#end;
    for (; next < starts.length && places[next] >> binBits === number; next++) {
      end += rowWords || from.i32[starts[next]];
    }
    const page = this.#words.withCapacity(4 * end, 4 * this.#end);
    let at = this.#end;
    for (let row = first; row < next; row++) {
      const start = starts[row];
      const words = rowWords || from.i32[start];
      copyWords(from, start, start + words | 0, page, at);
      at = at + words | 0;
      page.i32[FIRST_END + (places[row] & binMask)] = at;
    }
    this.#words = page;
    this.#end = end;
    this.#rowCount += next - first;
    return next;
  }

  close(): BuiltPage {
    const { number, scheme } = this;
    const { i32, u8 } = this.#words;
    // An empty bin still has 0, and ends where the one before it does.
    let end = scheme.headerWords;
    for (let at = FIRST_END; at < scheme.headerWords; at++) {
      end = Math.max(end, i32[at]);
      i32[at] = end;
    }
    scheme.seal(i32, 0, number);
    return { number, bytes: u8.subarray(0, 4 * this.#end), rowCount: this.#rowCount };
  }

  startNext(): void {
    this.number++;
    this.#end = this.scheme.headerWords;
    this.#rowCount = 0;
    this.#words.i32.fill(0, 0, this.#end);
  }
}
