// Chooses which slices of the hashes each page of a version has, so that the pages are equally full.
import { grown } from "../../bytes/grown_array.ts";
import {
  BLOCK_UNIT_BITS,
  CRC_BYTES,
  unitBitsFor,
  unitsOf,
} from "../../table_format/file_format.ts";
import { PAGES_MAX } from "../../table_format/manifest.ts";
import { type Directory, PAGE_SLICES_MAX, sliceOf } from "../../table_format/page_directory.ts";
import { BIN_BITS_MAX, headerWordsOf } from "../../table_format/page_format.ts";
import { padded } from "../../table_format/word_buffer.ts";
import type { RowRun } from "./row_run.ts";

const BLOCK_BYTES = 2 ** BLOCK_UNIT_BITS;
/** The most rows per bin on average, unless the rows are short. More bins would only take memory. */
const BIN_ROWS = 0.75;
const PAGE_SLICES_MEAN = 64;
/** The full pages that the rows may take. Half empty and empty pages still stay below PAGES_MAX. */
const FULL_PAGES_MAX = 0.4 * PAGES_MAX;

export interface PagePlan extends Directory {
  /** The unit of a file's pages, and their length. */
  readonly unitBits: number;
  readonly unitCount: number;
}

/** An error of some percent only makes the pages a little less full. */
export interface RowsSize {
  readonly rowCount: number;
  readonly rowBytes: number;
}

export class PagePlanner {
  readonly #unitBits: number;
  #unitCount: number = 0;
  readonly #binBits: number;
  readonly #sliceCount: number;
  /** The bytes of rows that fill a page. Only those of a single slice may be more. */
  readonly #roomBytes: number;
  #firstSlices: Int32Array = new Int32Array(1024);
  #pageCount: number = 0;
  /** The open page's first slice, and its bytes before the open slice. */
  #firstSlice: number = 0;
  #pageBytes: number = 0;
  /** The open slice, which may continue in the next run. */
  #slice: number = 0;
  #sliceBytes: number = 0;

  constructor({ rowBytes, rowCount }: RowsSize) {
    const pageBytes = padded(Math.max(1, rowBytes / FULL_PAGES_MAX), BLOCK_BYTES) - CRC_BYTES;
    this.#unitBits = unitBitsFor(rowBytes, rowCount);
    const fullCount = Math.max(1, Math.min(rowCount, Math.ceil(rowBytes / pageBytes)));
    const binBits = Math.ceil(Math.log2(rowCount / fullCount / BIN_ROWS));
    this.#binBits = Math.max(0, Math.min(binBits, BIN_BITS_MAX));
    this.#sliceCount = PAGE_SLICES_MEAN * fullCount;
    this.#roomBytes = pageBytes - 4 * headerWordsOf(this.#binBits);
  }

  /** Takes the next run. */
  add({ words: { i32 }, starts, hashes, count, layout: { rowWords } }: RowRun): void {
    const sliceCount = this.#sliceCount;
    const lowest = this.#slice;
    let highest = lowest;
    for (let row = 0; row < count; row++) {
      highest = Math.max(highest, sliceOf(hashes[row], sliceCount) | 0);
    }
    const bytes = new Int32Array(highest - lowest + 1);
    for (let row = 0; row < count; row++) {
      bytes[(sliceOf(hashes[row], sliceCount) | 0) - lowest] += 4 * (rowWords || i32[starts[row]]);
    }
    this.#sliceBytes += bytes[0];
    for (let i = 1; i < bytes.length; i++) {
      this.#endSlice();
      this.#sliceBytes = bytes[i];
    }
  }

  finish(): PagePlan {
    while (this.#slice < this.#sliceCount) this.#endSlice();
    this.#endPage();
    return {
      pageCount: this.#pageCount,
      binBits: this.#binBits,
      sliceCount: this.#sliceCount,
      firstSlices: this.#firstSlices.subarray(0, this.#pageCount + 1),
      unitBits: this.#unitBits,
      unitCount: this.#unitCount,
    };
  }

  #endSlice(): void {
    const overflows = this.#sliceBytes > 0 && this.#pageBytes > 0 &&
      this.#pageBytes + this.#sliceBytes > this.#roomBytes;
    if (overflows || this.#slice - this.#firstSlice === PAGE_SLICES_MAX) this.#endPage();
    this.#pageBytes += this.#sliceBytes;
    this.#sliceBytes = 0;
    this.#slice++;
  }

  /** Ends the page before the open slice. */
  #endPage(): void {
    this.#pageCount++;
    if (this.#pageCount === this.#firstSlices.length) this.#firstSlices = grown(this.#firstSlices);
    this.#firstSlices[this.#pageCount] = this.#slice;
    this.#unitCount += unitsOf(4 * headerWordsOf(this.#binBits) + this.#pageBytes, this.#unitBits);
    this.#firstSlice = this.#slice;
    this.#pageBytes = 0;
  }
}
