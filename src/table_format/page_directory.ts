// Which page and bin have the row with a given hash.
//
// The range of hashes is divided into equal slices. Each page has the next 1 to 255 of them, as many as
// fill it, so that all pages have about one size and waste little of their slots. A page's bins divide
// its slices equally.
import { PAGES_MAX } from "./manifest.ts";
import { BIN_BITS_MAX } from "./page_format.ts";
import { isCount } from "./stored_json.ts";

export const PAGE_SLICES_MAX = 255;
const SLICES_MAX = 2 ** 30;
/** The first page of each run of this many slices is known. These are few enough to stay cached. */
const RUN_BITS = 10;
const RUN_MASK = (1 << RUN_BITS) - 1;

export interface DirectoryShape {
  readonly pageCount: number;
  /** Each page has two to the power of this many bins. */
  readonly binBits: number;
  readonly sliceCount: number;
}

export interface Directory extends DirectoryShape {
  /** The first slice of each page, and then their number. */
  readonly firstSlices: Int32Array;
}

/** The directory's part of a schema's string. */
export interface StoredDirectory extends DirectoryShape {
  /** For each page, a byte with the number of its slices, in base64. */
  readonly pageSlices: string;
}

export function isDirectoryShape({ pageCount, binBits, sliceCount }: DirectoryShape): boolean {
  return isCount(pageCount - 1, PAGES_MAX - 1) && isCount(binBits, BIN_BITS_MAX) &&
    isCount(sliceCount, SLICES_MAX);
}

/** A wrong directory would make rows look absent. It may also throw. */
export function isDirectory(stored: StoredDirectory): boolean {
  const counts = Uint8Array.fromBase64(stored.pageSlices);
  // `reduce()` takes ten times as long, which would stall a worker for 40 ms with a table of 10 GB.
  let total = 0;
  for (let page = 0; page < counts.length; page++) total += counts[page];
  return isDirectoryShape(stored) && counts.length === stored.pageCount && !counts.includes(0) &&
    total === stored.sliceCount;
}

export function decodeDirectory(
  { pageCount, binBits, sliceCount, pageSlices }: StoredDirectory,
): Directory {
  const counts = Uint8Array.fromBase64(pageSlices);
  const firstSlices = new Int32Array(pageCount + 1);
  for (let page = 0; page < pageCount; page++) {
    firstSlices[page + 1] = firstSlices[page] + counts[page];
  }
  return { pageCount, binBits, sliceCount, firstSlices };
}

export function encodeDirectory(
  { pageCount, binBits, sliceCount, firstSlices }: Directory,
): StoredDirectory {
  const counts = new Uint8Array(pageCount);
  for (let page = 0; page < pageCount; page++) {
    counts[page] = firstSlices[page + 1] - firstSlices[page];
  }
  return { pageCount, binBits, sliceCount, pageSlices: counts.toBase64() };
}

/** Returns the hash's slice, and after the point its position in that. */
export function sliceOf(hash: number, sliceCount: number): number {
  return (hash >>> 0) * 2 ** -32 * sliceCount;
}

export class PageDirectory {
  readonly #binBits: number;
  readonly #sliceCount: number;
  readonly #firstSlices: Int32Array;
  readonly #runPages: Int32Array;

  constructor({ binBits, sliceCount, firstSlices }: Directory) {
    this.#binBits = binBits;
    this.#sliceCount = sliceCount;
    this.#firstSlices = firstSlices;
    this.#runPages = new Int32Array((sliceCount - 1 >> RUN_BITS) + 2);
    let page = 0;
    for (let run = 0; run < this.#runPages.length; run++) {
      while (firstSlices[page + 1] <= Math.min(run << RUN_BITS, sliceCount - 1)) page++;
      this.#runPages[run] = page;
    }
  }

  /**
   * Writes the place of each hash, which is its page above the bits of its bin. It rises with the hash,
   * so a loader can sort by that. The two passes let their cache misses overlap.
   */
  place(hashes: Int32Array, count: number, places: Int32Array): void {
    const firstSlices = this.#firstSlices;
    const runPages = this.#runPages;
    const sliceCount = this.#sliceCount;
    const binBits = this.#binBits;
    const binCount = 1 << binBits;
    for (let i = 0; i < count; i++) {
      const slice = sliceOf(hashes[i], sliceCount) | 0;
      const lowest = runPages[slice >> RUN_BITS];
      const runLength = runPages[(slice >> RUN_BITS) + 1] - lowest | 0;
      const guess = lowest + (Math.imul(runLength, slice & RUN_MASK) >> RUN_BITS) | 0;
      // This step has no branch, which the processor could not predict.
      places[i] = guess + (firstSlices[guess + 1] - slice - 1 >>> 31);
    }
    for (let i = 0; i < count; i++) {
      const position = sliceOf(hashes[i], sliceCount);
      const slice = position | 0;
      let page = places[i];
      while (firstSlices[page] > slice) page--;
      while (firstSlices[page + 1] <= slice) page++;
      const first = firstSlices[page];
      const bin = (position - first) * binCount / (firstSlices[page + 1] - first);
      places[i] = page << binBits | bin;
    }
  }
}
