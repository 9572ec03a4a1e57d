// Builds a version's pages from runs of its rows, in the order of their numbers.
import { type Directory, PageDirectory } from "../../table_format/page_directory.ts";
import { FIRST_END, PageScheme } from "../../table_format/page_format.ts";
import { copyWords, WordBuffer } from "../../table_format/word_buffer.ts";
import type { RowRun, SortedRows } from "./row_run.ts";

export interface BuiltPage {
  readonly number: number;
  /** They are valid until the next page is built. */
  readonly bytes: Uint8Array;
  readonly rowCount: number;
}

/** A page's rows may come from several runs. */
export class PageBuilder {
  readonly #scheme: PageScheme;
  readonly #directory: PageDirectory;
  /** The open page. */
  #number: number = 0;
  #words: WordBuffer;
  #end: number;
  #rowCount: number = 0;

  constructor(seed: string, directory: Directory) {
    this.#scheme = new PageScheme(seed, directory.pageCount, directory.binBits);
    this.#directory = new PageDirectory(directory);
    this.#words = WordBuffer.of(4 * this.#scheme.headerWords);
    this.#end = this.#scheme.headerWords;
  }

  /** Takes the next run, and yields the pages that it completes. */
  *add(run: RowRun): Generator<BuiltPage> {
    const sorted = run.sorted(this.#directory);
    const { rowWords } = run.layout;
    let next = this.#fill(sorted, 0, rowWords);
    while (next < sorted.starts.length) {
      yield this.#close();
      this.#startNext();
      next = this.#fill(sorted, next, rowWords);
    }
  }

  /** Yields the remaining pages. */
  *finish(): Generator<BuiltPage> {
    for (; this.#number < this.#scheme.pageCount; this.#startNext()) yield this.#close();
  }

  /** Adds the rows from `first` on, and returns the index of the first on a later page. */
  #fill({ words: from, starts, places }: SortedRows, first: number, rowWords: number): number {
    const { binBits, binMask } = this.#scheme;
    const number = this.#number;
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

  #close(): BuiltPage {
    const scheme = this.#scheme;
    const number = this.#number;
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

  #startNext(): void {
    this.#number++;
    this.#end = this.#scheme.headerWords;
    this.#rowCount = 0;
    this.#words.i32.fill(0, 0, this.#end);
  }
}
