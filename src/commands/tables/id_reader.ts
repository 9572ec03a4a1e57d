// Turns the IDs of a call into keys as rows store them, and finds their places, a step at a time.
import { latin1 } from "../../bytes/latin1.ts";
import { parseInteger } from "../../bytes/number_format.ts";
import { copyShort, SHORT_COPY_BYTES_MAX } from "../../bytes/short_copy.ts";
import { extendHash, hashOf } from "../../table_format/page_format.ts";
import {
  INTEGER_KEY_BYTES,
  isTimeKey,
  type KeyKind,
  NO_TEXT,
  writeHexKey,
} from "../../table_format/row_layout.ts";
import { ROW_BYTES_MAX } from "../../table_format/schema.ts";
import { TableError } from "../../table_format/table_error.ts";
import { parseTime, timeText } from "../../table_format/value_text.ts";
import { typeText, type ValueType } from "../../table_format/value_type.ts";
import type { ArgumentCopy } from "../rows/argument_copy.ts";
import { type KeyWords, STEP_BYTES, STEP_ROWS_MAX } from "./key_words.ts";
import type { ReadableVersion } from "./row_reading.ts";

const NO_ZERO = -1;
const SHOWN_ID_BYTES_MAX = 64;
/** In a buffer of PACKED, each value of bytes follows its length. */
const LENGTH_BYTES = 4;
const hashes = new Int32Array(STEP_ROWS_MAX);

/** Where a call has its IDs. */
export interface IdArguments {
  readonly args: ArgumentCopy;
  /** The index of the first word or buffer. */
  readonly first: number;
  /** The number of IDs in the buffers of PACKED, or null for IDS. */
  readonly packedCount: number | null;
}

/** The number of an ID and its offsets, or null for the first. */
export type IdMark = readonly number[] | null;

export class IdReader {
  readonly count: number;
  readonly #ids: IdArguments;
  readonly #version: ReadableVersion;
  readonly #types: readonly ValueType[];
  readonly #kinds: readonly KeyKind[];
  /** The number of the next ID, and under PACKED the offset of its value in each buffer. */
  #next: number = 0;
  readonly #offsets: number[];

  /**
   * Throws if the arguments do not fit the key. A later error shows when its ID is read. `types` must be
   * stored as those of the version's key are.
   */
  constructor(
    ids: IdArguments,
    version: ReadableVersion,
    types: readonly ValueType[] = version.layout.keyTypes,
  ) {
    const kinds = version.layout.keyKinds;
    const { args, first, packedCount } = ids;
    const wordCount = args.count - first;
    this.#ids = ids;
    this.#version = version;
    this.#types = types;
    this.#kinds = kinds;
    this.#offsets = kinds.map((_, i) => args.offsets[first + i]);
    this.count = packedCount ?? wordCount / kinds.length;
    if (packedCount === null ? !Number.isInteger(this.count) : wordCount !== kinds.length) {
      const unit = packedCount === null
        ? "IDS needs that many words per ID"
        : "PACKED needs a buffer for each";
      throw new TableError(
        `the table's key has ${kinds.length} column${kinds.length === 1 ? "" : "s"}, and ${unit}`,
      );
    }
    for (let i = 0; packedCount !== null && i < kinds.length; i++) {
      const bytes = this.#endOf(i) - this.#offsets[i];
      const fits = kinds[i] === "string"
        ? bytes >= packedCount && (bytes === 0 || packedCount > 0)
        : bytes === packedCount * INTEGER_KEY_BYTES;
      if (!fits) throw this.#bufferError(i);
    }
  }

  get isDone(): boolean {
    return this.#next === this.count;
  }

  /** The place to which `rewind()` returns. */
  mark(): IdMark {
    return this.#next === 0 ? null : [this.#next, ...this.#offsets];
  }

  rewind(mark: IdMark): void {
    const { args, first } = this.#ids;
    this.#next = mark?.[0] ?? 0;
    for (let i = 0; i < this.#offsets.length; i++) {
      this.#offsets[i] = mark?.[1 + i] ?? args.offsets[first + i];
    }
  }

  /** Reads the next IDs, which are fewer than `countMax` if they are the last or very long. */
  read(keys: KeyWords, countMax: number): void {
    const kinds = this.#kinds;
    const count = Math.min(countMax, this.count - this.#next);
    const isPacked = this.#ids.packedCount !== null;
    keys.count = 0;
    if (isPacked && kinds.length === 1) {
      const { name, form } = this.#types[0];
      if (kinds[0] !== "string") this.#readIntegers(keys, count);
      else if (name === "string") this.#readShortTexts(keys, count, form === "uuid");
    }
    this.#readOthers(keys, count);
    this.#next += keys.count;
    for (let i = 0; isPacked && this.isDone && i < kinds.length; i++) {
      if (this.#offsets[i] !== this.#endOf(i)) throw this.#bufferError(i);
    }
    this.#version.directory.place(hashes, keys.count, keys.places);
  }

  #readIntegers(keys: KeyWords, count: number): void {
    const { starts, words: { u8, i32 } } = keys;
    const { seed } = this.#version;
    const start = this.#offsets[0];
    this.#offsets[0] += count * INTEGER_KEY_BYTES;
    u8.set(this.#ids.args.text.subarray(start, this.#offsets[0]));
    for (let row = 0; row < count; row++) {
      hashes[row] = extendHash(extendHash(seed, i32[2 * row]), i32[2 * row + 1]);
      starts[row + 1] = 2 * row + 2;
    }
    keys.count = count;
  }

  /** Seeks the ends of strings, copies and hashes them in one pass. */
  #readShortTexts(keys: KeyWords, countMax: number, isUuid: boolean): void {
    const { view } = this.#ids.args;
    const { starts, words: { i32 } } = keys;
    const { seed } = this.#version;
    let next = this.#offsets[0];
    const end = Math.min(this.#endOf(0), next + STEP_BYTES);
    const wordsMax = i32.length - 2 | 0;
    let hash = seed | 0;
    let row = 0;
    let at = next;
    for (let to = 0; at < end && to < wordsMax; to = to + 1 | 0) {
      const word = isUuid ? inLowerCase(view.getInt32(at, true)) : view.getInt32(at, true);
      const marks = zeroMarksOf(word);
      if (marks === 0) {
        i32[to] = word;
        hash = extendHash(hash, word);
        at = at + 4 | 0;
        continue;
      }
      const length = lengthBefore(marks);
      const last = word & (1 << 8 * length) - 1;
      at = at + length + 1 | 0;
      if (at > end || row === countMax) break;
      i32[to] = last;
      hashes[row] = extendHash(hash, last);
      hash = seed | 0;
      row = row + 1 | 0;
      starts[row] = to + 1;
      next = at;
    }
    this.#offsets[0] = next;
    keys.count = row;
  }

  /** Adds IDs of any form to the keys, until they are `countMax`. */
  #readOthers(keys: KeyWords, countMax: number): void {
    const { starts } = keys;
    const isPacked = this.#ids.packedCount !== null;
    let row = keys.count;
    for (let to = 4 * starts[row]; row < countMax && to < STEP_BYTES; row++) {
      for (let i = 0; i < this.#kinds.length; i++) {
        const start = to;
        to = isPacked ? this.#addPacked(keys, i, to) : this.#addWord(keys, row, i, to);
        if (this.#types[i].form !== "uuid") continue;
        for (let at = start; at < to; at++) keys.words.u8[at] = inLowerCase(keys.words.u8[at]);
      }
      keys.words.view.setInt32(to, 0);
      to = to + 3 & ~3;
      starts[row + 1] = to >> 2;
      hashes[row] = hashOf(keys.words.i32, starts[row], to >> 2, this.#version.seed);
    }
    keys.count = row;
  }

  #addPacked(keys: KeyWords, column: number, to: number): number {
    const { view } = this.#ids.args;
    const start = this.#offsets[column];
    if (this.#types[column].name === "bytes") {
      const first = start + LENGTH_BYTES;
      const end = first > this.#endOf(column) ? first : first + view.getUint32(start, true);
      if (end > this.#endOf(column)) throw this.#bufferError(column);
      this.#offsets[column] = end;
      return this.#addBytes(keys, first, end, to);
    }
    if (this.#kinds[column] === "string") {
      const end = zeroAt(view, start, this.#endOf(column));
      if (end === NO_ZERO) throw this.#bufferError(column);
      this.#offsets[column] = end + 1;
      if (end - start > SHORT_COPY_BYTES_MAX) return this.#addText(keys, start, end, to);
      keys.words = keys.words.withCapacity(to + end + 1 - start, to);
      copyShort(view, start, end + 1, keys.words.view, to);
      return to + end + 1 - start;
    }
    keys.words = keys.words.withCapacity(to + INTEGER_KEY_BYTES, to);
    keys.words.view.setBigInt64(to, view.getBigInt64(start, true), true);
    this.#offsets[column] += INTEGER_KEY_BYTES;
    return to + INTEGER_KEY_BYTES;
  }

  #addWord(keys: KeyWords, row: number, column: number, to: number): number {
    const { args: { text, offsets }, first } = this.#ids;
    const index = first + (this.#next + row) * this.#kinds.length + column;
    const start = offsets[index];
    const end = offsets[index + 1];
    const kind = this.#kinds[column];
    const type = this.#types[column];
    if (type.name === "bytes") return this.#addBytes(keys, start, end, to);
    if (kind === "string") return this.#addText(keys, start, end, to);
    keys.words = keys.words.withCapacity(to + INTEGER_KEY_BYTES, to);
    const { view } = keys.words;
    if (isTimeKey(type)) {
      view.setBigInt64(to, ticksOf(text.subarray(start, end), type), true);
      return to + INTEGER_KEY_BYTES;
    }
    const value = parseInteger(text, start, end);
    if (value >= 0 || value < 0 && kind === "int64") {
      view.setInt32(to, value | 0, true);
      view.setInt32(to + 4, Math.floor(value / 2 ** 32), true);
    } else view.setBigInt64(to, longInteger(text.subarray(start, end), kind), true);
    return to + INTEGER_KEY_BYTES;
  }

  /** An ID that is too long for any row is cut, and stays unknown. */
  #addText(keys: KeyWords, start: number, end: number, to: number): number {
    const { text } = this.#ids.args;
    const length = Math.min(end - start, ROW_BYTES_MAX);
    keys.words = keys.words.withCapacity(to + length + 1, to);
    const { u8 } = keys.words;
    for (let i = 0; i < length; i++) u8[to + i] = text[start + i] || NO_TEXT;
    u8[to + length] = 0;
    return to + length + 1;
  }

  /** Like `addText()`, in hex digits. */
  #addBytes(keys: KeyWords, start: number, end: number, to: number): number {
    const length = Math.min(end - start, ROW_BYTES_MAX / 2);
    keys.words = keys.words.withCapacity(to + 2 * length + 1, to);
    return writeHexKey(this.#ids.args.text, start, start + length, keys.words.u8, to);
  }

  #endOf(column: number): number {
    return this.#ids.args.offsets[this.#ids.first + column + 1];
  }

  #bufferError(column: number): TableError {
    const kind = this.#kinds[column];
    const values = this.#types[column].name === "bytes"
      ? "values that each follow their length as a uint32"
      : kind === "string"
      ? "strings that each end with a zero byte"
      : `${kind} values`;
    return new TableError(`buffer ${column + 1} of PACKED does not hold ${this.count} ${values}`);
  }
}

/** Returns the offset of the first zero byte in `[start, end)`. It reads up to three bytes more. */
function zeroAt(view: DataView, start: number, end: number): number {
  for (let at = start; at < end; at += 4) {
    const marks = zeroMarksOf(view.getInt32(at, true));
    if (marks !== 0) return at + lengthBefore(marks) < end ? at + lengthBefore(marks) : NO_ZERO;
  }
  return NO_ZERO;
}

/** The lowest bit of the result marks the word's first zero byte. */
function zeroMarksOf(word: number): number {
  return word - 0x01010101 & ~word & 0x80808080;
}

function lengthBefore(marks: number): number {
  return 31 - Math.clz32(marks & -marks) >> 3;
}

/** Turns the letters in a word of a UUID into lower case. Of its characters, only they have the bit 0x40. */
function inLowerCase(word: number): number {
  return word | (word & 0x40404040) >> 1;
}

function ticksOf(word: Uint8Array, type: ValueType): bigint {
  const text = latin1(word.subarray(0, SHOWN_ID_BYTES_MAX));
  const ticks = parseTime(type, text);
  if (ticks !== null) return ticks;
  throw new TableError(
    `the ID '${text}' is no value of the key's type, ${typeText(type)}, ` +
      `which is written as ${timeText(type, 0n)}`,
  );
}

function longInteger(word: Uint8Array, kind: KeyKind): bigint {
  const text = latin1(word.subarray(0, SHOWN_ID_BYTES_MAX));
  if (/^-?[1-9]\d*$/.test(text)) {
    const value = BigInt(text);
    if (value === (kind === "int64" ? BigInt.asIntN : BigInt.asUintN)(64, value)) return value;
  }
  throw new TableError(`the ID '${text}' is no integer of the key's type, ${kind}`);
}
