// A case-insensitive hash table from command names in a request buffer to command numbers.

/** Clears the ASCII case bit in each of four bytes. */
const CASE_FOLD_MASK = 0xdfdfdfdf | 0;
/** Words per bucket: the name's first 8 bytes, its length, and its index + 1 (0 if empty). */
const BUCKET_WORDS = 4;

/**
 * An open-addressing table over case-folded names. It is at most a quarter full, so almost every
 * lookup is a single comparison of three words. Folding also conflates some bytes that are not
 * letters, so names that contain any are compared in full.
 */
export class CommandLookup {
  readonly #names: readonly string[];
  readonly #table: Int32Array;
  readonly #mask: number;
  readonly #shift: number;
  readonly #bytesMax: number;
  /** For each name, the offset from which it must be compared byte by byte. */
  readonly #checkFrom: Int32Array;

  /** Builds the table from ASCII `names`. Throws on duplicates, ignoring case. */
  constructor(names: readonly string[]) {
    this.#names = names.map((name) => name.toUpperCase());
    this.#bytesMax = Math.max(...names.map((name) => name.length));
    this.#checkFrom = Int32Array.from(names, (name) => /^[a-z]+$/i.test(name) ? 8 : 0);
    const bits = Math.ceil(Math.log2(names.length * 4)) + 1;
    this.#shift = 32 - bits;
    this.#mask = 2 ** bits - 1;
    this.#table = new Int32Array(2 ** bits * BUCKET_WORDS);
    this.#names.forEach((name, nameIndex) => this.#insert(name, nameIndex));
  }

  /**
   * Returns the index in `names` of the name `bytes[start..end)`, or −1. `view` must cover the same
   * bytes and be readable up to 8 bytes past `end`.
   */
  find(view: DataView, bytes: Uint8Array, start: number, end: number): number {
    const length = end - start;
    if (length <= 0 || length > this.#bytesMax) return -1;
    let first = view.getInt32(start, true) & CASE_FOLD_MASK, second = 0;
    if (length < 4) first &= (1 << (length << 3)) - 1;
    else if (length > 4) {
      second = view.getInt32(start + 4, true) & CASE_FOLD_MASK;
      if (length < 8) second &= (1 << ((length - 4) << 3)) - 1;
    }
    const table = this.#table, mask = this.#mask;
    for (let bucket = bucketOf(first, second, this.#shift);; bucket = (bucket + 1) & mask) {
      const at = bucket * BUCKET_WORDS, nameIndex = table[at + 3] - 1;
      if (nameIndex < 0) return -1;
      if (table[at] !== first || table[at + 1] !== second || table[at + 2] !== length) continue;
      const from = this.#checkFrom[nameIndex];
      if (length <= from || this.#restMatches(nameIndex, bytes, start, end, from)) return nameIndex;
    }
  }

  #restMatches(
    nameIndex: number,
    bytes: Uint8Array,
    start: number,
    end: number,
    from: number,
  ): boolean {
    const name = this.#names[nameIndex];
    for (let i = from; i < end - start; i++) {
      let byte = bytes[start + i];
      if (byte >= 97 && byte <= 122) byte -= 32;
      if (byte !== name.charCodeAt(i)) return false;
    }
    return true;
  }

  #insert(name: string, nameIndex: number): void {
    const view = new DataView(new ArrayBuffer(Math.max(8, name.length)));
    for (let i = 0; i < name.length; i++) view.setUint8(i, name.charCodeAt(i));
    const first = view.getInt32(0, true) & CASE_FOLD_MASK,
      second = view.getInt32(4, true) & CASE_FOLD_MASK;
    let bucket = bucketOf(first, second, this.#shift);
    for (let at = bucket * BUCKET_WORDS; this.#table[at + 3] !== 0; at = bucket * BUCKET_WORDS) {
      if (this.#names[this.#table[at + 3] - 1] === name) {
        throw new Error(`Cannot build the command table: ${name} is defined twice`);
      }
      bucket = (bucket + 1) & this.#mask;
    }
    this.#table.set([first, second, name.length, nameIndex + 1], bucket * BUCKET_WORDS);
  }
}

function bucketOf(first: number, second: number, shift: number): number {
  return Math.imul(first ^ Math.imul(second, 0x85ebca6b), 0x9e3779b1) >>> shift;
}
