// Writes a FlatBuffer from front to back, in words. Every field of a table gets eight bytes, so that a
// scalar of any type can be changed in place.

/** A scalar, nothing, or a function that writes a child and returns its position. */
export type FlatValue = number | null | (() => number);

const FIELD_WORDS = 2;
/** A table starts with the offset of its vtable, and padding. */
const TABLE_HEAD_WORDS = 2;

export class FlatWriter {
  readonly words: number[];

  /** The buffer follows an even number of words. */
  constructor(prefixWords: number) {
    this.words = new Array<number>(prefixWords).fill(0);
  }

  /** Returns the position of a field in the table at `table`. */
  static fieldOf(table: number, index: number): number {
    return table + TABLE_HEAD_WORDS + index * FIELD_WORDS;
  }

  /** Writes the whole buffer, and returns the position of its first table. */
  root(table: () => number): number {
    const at = this.#reserve(1);
    const position = table();
    this.words[at] = 4 * (position - at);
    this.#align(0);
    return position;
  }

  table(values: readonly FlatValue[]): number {
    const offsets = values.map((value, i) => value === null ? 0 : 4 * FlatWriter.fieldOf(0, i));
    const tableWords = FlatWriter.fieldOf(0, values.length);
    const shorts = [2 * (2 + values.length), 4 * tableWords, ...offsets];
    const vtable = this.words.length;
    for (let i = 0; i < shorts.length; i += 2) this.words.push(shorts[i] | shorts[i + 1] << 16);
    this.#align(0);
    const table = this.#reserve(tableWords);
    this.words[table] = 4 * (table - vtable);
    values.forEach((value, i) => this.#set(FlatWriter.fieldOf(table, i), value));
    return table;
  }

  vector(values: readonly FlatValue[]): number {
    const vector = this.#reserve(1 + values.length);
    this.words[vector] = values.length;
    values.forEach((value, i) => this.#set(vector + 1 + i, value));
    return vector;
  }

  /** Writes a vector of zeroed structs that are aligned to eight bytes. */
  structs(count: number, wordsEach: number): number {
    this.#align(1);
    const vector = this.#reserve(1 + count * wordsEach);
    this.words[vector] = count;
    return vector;
  }

  text(text: string): number {
    const bytes = new TextEncoder().encode(text);
    // A zero byte follows the text.
    const start = this.#reserve(2 + (bytes.length >> 2));
    this.words[start] = bytes.length;
    bytes.forEach((byte, i) => {
      this.words[start + 1 + (i >> 2)] |= byte << 8 * (i & 3);
    });
    return start;
  }

  #reserve(count: number): number {
    for (let i = 0; i < count; i++) this.words.push(0);
    return this.words.length - count;
  }

  #align(remainder: number): void {
    if (this.words.length % 2 !== remainder) this.words.push(0);
  }

  #set(at: number, value: FlatValue): void {
    this.words[at] = typeof value === "function" ? 4 * (value() - at) : value ?? 0;
  }
}
