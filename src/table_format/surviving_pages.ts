// Reads a version's pages without its erased rows, for a rewrite or a copy.
import type { WaitingWork } from "../runtime/pacing.ts";
import type { ErasedKeys } from "./erased_keys.ts";
import type { FileContents, FileDescription, FileIndex } from "./file_format.ts";
import { type ByteSource, PageScan } from "./file_reading.ts";
import { PageDirectory } from "./page_directory.ts";
import { findRow, FIRST_END, hashOf, seedOf } from "./page_format.ts";
import { RowLayout } from "./row_layout.ts";
import { TableError } from "./table_error.ts";
import { WordBuffer } from "./word_buffer.ts";

const KEYS_PER_STEP = 4096;
const NO_KEY = -1;

/** `erased` must not follow its log any further while the pages are read. */
export class SurvivingPages {
  /** The description of the remaining rows. */
  readonly contents: FileContents;
  readonly #scan: PageScan;
  readonly #layout: RowLayout;
  readonly #directory: PageDirectory;
  readonly #erased: ErasedKeys;
  /** For each erased key: its place, and the next key of its page. */
  readonly #places: Int32Array;
  readonly #nextKeys: Int32Array;
  /** By the page's number. */
  readonly #firstKeys = new Map<number, number>();
  #placedCount: number = 0;

  constructor(
    source: ByteSource,
    description: FileDescription,
    index: FileIndex,
    erased: ErasedKeys,
    firstPage: number = 0,
  ) {
    const { schema, seed, rowCount } = description;
    this.contents = { schema: erased.reduce(schema), seed, rowCount: rowCount - erased.count };
    this.#scan = new PageScan(source, description, index, firstPage);
    this.#layout = new RowLayout(schema);
    this.#directory = new PageDirectory({ ...description, firstSlices: index.firstSlices });
    this.#erased = erased;
    this.#places = new Int32Array(erased.count);
    this.#nextKeys = new Int32Array(erased.count);
  }

  /** The number of the page that `next()` returns. */
  get number(): number {
    return this.#scan.number;
  }

  get isDone(): boolean {
    return this.#scan.isDone;
  }

  /** Returns the next page's header and rows, which are valid until the next call, or null if it is damaged. */
  *next(): WaitingWork<Uint8Array | null> {
    while (this.#placedCount < this.#places.length) {
      this.#placeKeys();
      yield null;
    }
    const { number } = this;
    const page = yield* this.#scan.next();
    return page !== null && this.#firstKeys.has(number) ? this.#reduced(page, number) : page;
  }

  #placeKeys(): void {
    const { words, starts } = this.#erased;
    const first = this.#placedCount;
    const places = this.#places.subarray(first, first + KEYS_PER_STEP);
    const seed = seedOf(this.contents.seed);
    const hashes = places.map((_, i) =>
      hashOf(words, starts[first + i], starts[first + i + 1], seed)
    );
    this.#directory.place(hashes, places.length, places);
    for (const [i, place] of places.entries()) {
      const page = place >> this.#scan.scheme.binBits;
      this.#nextKeys[first + i] = this.#firstKeys.get(page) ?? NO_KEY;
      this.#firstKeys.set(page, first + i);
    }
    this.#placedCount += places.length;
  }

  #reduced(page: Uint8Array, number: number): Uint8Array {
    const { scheme, source } = this.#scan;
    const { words, starts } = this.#erased;
    const { u8, i32 } = new WordBuffer(page);
    for (let key = this.#firstKeys.get(number)!; key !== NO_KEY; key = this.#nextKeys[key]) {
      const bin = this.#places[key] & scheme.binMask;
      const start = scheme.binStart(i32, 0, bin);
      const end = Math.min(i32[FIRST_END + bin], i32.length);
      const row = findRow(this.#layout, i32, start, end, words, starts[key], starts[key + 1]);
      if (row < 0) {
        throw new TableError(`the table is damaged: ${source.fileName} lacks an erased row`);
      }
      scheme.removeRow(this.#layout, i32, bin, row);
    }
    scheme.seal(i32, 0, number);
    return u8.subarray(0, 4 * i32[scheme.headerWords - 1]);
  }
}
