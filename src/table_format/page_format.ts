// A page of a table: a header, and the rows of up to 64 bins, which `page_directory.ts` selects.
//
//   word 0        the mark: the second half of the version's ID, xor the page's number
//   word 1        a checksum of the header's further words
//   from word 2   for each bin, the word at which it ends
//
// Zeros may follow the last bin. If rows were erased, the page's last word has their number.

export const BIN_BITS_MAX = 6;
export const FIRST_END = 2;
/** The results of `findRow()` other than a word. */
export const ABSENT = -1;
export const MALFORMED = -2;

/** What a page needs of a `RowLayout`. */
export interface RowShape {
  readonly rowWords: number;
  readonly headWords: number;
  readonly cellWords: number;
}

/** The headers of one version's pages. */
export class PageScheme {
  /** The bins of a page, less one. */
  readonly binMask: number;
  readonly headerWords: number;
  readonly #mark: number;

  constructor(id: string, readonly pageCount: number, readonly binBits: number) {
    this.binMask = (1 << binBits) - 1;
    this.headerWords = headerWordsOf(binBits);
    this.#mark = parseInt(id.slice(8), 16) | 0;
  }

  markOf(page: number): number {
    return this.#mark ^ page;
  }

  /** Returns where a bin starts in the page at `start`. Its end is the start of the next. */
  binStart(i32: Int32Array, start: number, bin: number): number {
    return bin === 0 ? this.headerWords : i32[start + FIRST_END + bin - 1];
  }

  /** Whether the header at `start` is that of this page, which has `words` words. */
  isIntact(i32: Int32Array, start: number, words: number, page: number): boolean {
    return words >= this.headerWords && i32[start] === this.markOf(page) &&
      i32[start + 1] === this.#sumOf(i32, start) && i32[start + this.headerWords - 1] <= words;
  }

  /** Completes the header at `start`, once it has the ends of its bins. */
  seal(i32: Int32Array, start: number, page: number): void {
    i32[start] = this.markOf(page);
    i32[start + 1] = this.#sumOf(i32, start);
  }

  /** Removes the row at `row`, which is in `bin`, from the page that `i32` is. */
  removeRow(layout: RowShape, i32: Int32Array, bin: number, row: number): void {
    const words = layout.rowWords || i32[row];
    const end = i32[this.headerWords - 1];
    i32.copyWithin(row, row + words, end).fill(0, end - words, end);
    for (let at = FIRST_END + bin; at < this.headerWords; at++) i32[at] -= words;
    i32[i32.length - 1]++;
  }

  /** Each unknown ID needs it, so it has a third of the steps of `hashOf()`. */
  #sumOf(i32: Int32Array, start: number): number {
    let sum = 0;
    for (let at = start + FIRST_END; at < start + this.headerWords; at++) {
      sum = Math.imul((sum << 5 | sum >>> 27) ^ i32[at], 0x85ebca6b);
    }
    return sum;
  }
}

export function headerWordsOf(binBits: number): number {
  return FIRST_END + (1 << binBits);
}

export function seedOf(id: string): number {
  return parseInt(id.slice(0, 8), 16) | 0;
}

/** Returns a seed that gives the hashes of `seed`, and the pages' marks of `id`. */
export function relatedSeed(seed: string, id: string): string {
  return seed.slice(0, 8) + id.slice(8);
}

export function hashOf(words: Int32Array, start: number, end: number, seed: number): number {
  let hash = seed;
  for (let at = start; at < end; at++) hash = extendHash(hash, words[at]);
  return hash;
}

/** It mixes the whole state as MurmurHash3's last step does, so collisions depend on the seed. */
export function extendHash(hash: number, word: number): number {
  hash = hash + word | 0;
  hash = Math.imul(hash ^ hash >>> 16, 0x85ebca6b);
  hash = Math.imul(hash ^ hash >>> 13, 0xc2b2ae35);
  return hash ^ hash >>> 16;
}

/**
 * Returns the first word of the row in `i32[at, end)` with the key `keys[keyStart, keyEnd)`. No key is
 * the start of another, so their lengths need no comparison.
 */
export function findRow(
  { rowWords, headWords: head, cellWords }: RowShape,
  i32: Int32Array,
  at: number,
  end: number,
  keys: Int32Array,
  keyStart: number,
  keyEnd: number,
): number {
  const keyWords = keyEnd - keyStart;
  // An integer's low word, or about the last letters of a text, which often has a common prefix.
  const probe = Math.max(0, keyWords - 2);
  const wanted = keys[keyStart + probe];
  while (at < end) {
    const words = rowWords === 0 ? i32[at] : rowWords;
    if (words <= head + cellWords || words > end - at) return MALFORMED;
    if (head + keyWords + cellWords <= words && i32[at + head + probe] === wanted) {
      let same = 0;
      while (same < keyWords && i32[at + head + same] === keys[keyStart + same]) same++;
      if (same === keyWords) return at;
    }
    at += words;
  }
  return ABSENT;
}
