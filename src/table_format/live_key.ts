// Turns a row's key into the key of the hash that has its live columns.
import { latin1 } from "../bytes/latin1.ts";
import { INTEGER_BYTES_MAX, writeInteger } from "../bytes/number_format.ts";
import { KEY_BYTES_BOUND } from "../limits.ts";
import { INTEGER_KEY_BYTES, isTimeKey, type KeyKind, keyKindOf, NO_TEXT } from "./row_layout.ts";
import type { LiveColumns } from "./schema.ts";
import { TIME_TEXT_BYTES_MAX, timeLengthsIn, timeText } from "./value_text.ts";
import type { ValueType } from "./value_type.ts";
import type { WordViews } from "./word_buffer.ts";

/** The result of `write()` for an ID that has no hash of its own. */
export const AMBIGUOUS = -1;
/** An int64 whose high word is below this in size is exact as a double. */
const EXACT_HIGH_END = 2 ** 20;
const MINUS = 45;
const ZERO = 48;
const NINE = 57;
const encoder = new TextEncoder();

/** For each length of a key's start: in how many ways, up to two, the template's start gives it. */
const ways = new Uint8Array(KEY_BYTES_BOUND + 1);
const nextWays = new Uint8Array(KEY_BYTES_BOUND + 1);

export class LiveKey {
  readonly #literals: readonly Uint8Array[];
  readonly #parts: readonly number[];
  readonly #kinds: readonly KeyKind[];
  /** For each column, its type if it is a date or a timestamp. */
  readonly #times: readonly (ValueType | null)[];
  readonly #fixedBytes: number;
  /** Where each column's value starts in the row's key, and then the end. */
  readonly #starts: Int32Array;

  constructor({ literals, parts }: LiveColumns, types: readonly ValueType[]) {
    this.#literals = literals.map((text) => encoder.encode(text));
    this.#parts = parts;
    this.#kinds = types.map(keyKindOf);
    this.#times = types.map((type) => isTimeKey(type) ? type : null);
    this.#fixedBytes = this.#literals.reduce((sum, { length }) => sum + length, 0) +
      parts.length * Math.max(INTEGER_BYTES_MAX, TIME_TEXT_BYTES_MAX);
    this.#starts = new Int32Array(types.length + 1);
  }

  /** Returns the space that `write()` needs for `count` keys with `words` words in all. */
  bytesMax(count: number, words: number): number {
    return count * this.#fixedBytes + 4 * words;
  }

  /**
   * Writes the hash's key for the row's key at `word`, and returns its end. Returns AMBIGUOUS if another
   * ID would give the same key, or if it is too long for a key.
   */
  write({ u8, view }: WordViews, word: number, to: Uint8Array, start: number): number {
    const starts = this.#starts;
    const kinds = this.#kinds;
    const parts = this.#parts;
    let from = 4 * word;
    for (let i = 0; i < kinds.length; i++) {
      starts[i] = from;
      if (kinds[i] !== "string") from += INTEGER_KEY_BYTES;
      else {
        for (; u8[from] !== 0; from++) if (u8[from] === NO_TEXT) return AMBIGUOUS;
        from++;
      }
    }
    starts[kinds.length] = from;
    let at = copy(this.#literals[0], 0, this.#literals[0].length, to, start);
    for (let i = 0; i < parts.length; i++) {
      const part = parts[i];
      const literal = this.#literals[i + 1];
      const time = this.#times[part];
      if (kinds[part] === "string") at = copy(u8, starts[part], starts[part + 1] - 1, to, at);
      else if (time === null) at = writeId(view, starts[part], kinds[part], to, at);
      else at = writeText(timeText(time, view.getBigInt64(starts[part], true)), to, at);
      at = copy(literal, 0, literal.length, to, at);
    }
    const isUsable = at - start <= KEY_BYTES_BOUND &&
      (parts.length === 1 || this.#hasOneReading(to, start, at - start));
    return isUsable ? at : AMBIGUOUS;
  }

  /** Counts the ways in which the template matches a key, one placeholder after the other. */
  #hasOneReading(key: Uint8Array, start: number, length: number): boolean {
    for (let at = 0; at <= length; at++) ways[at] = 0;
    ways[this.#literals[0].length] = 1;
    for (let i = 0; i < this.#parts.length; i++) {
      const kind = this.#kinds[this.#parts[i]];
      const literal = this.#literals[i + 1];
      const time = this.#times[this.#parts[i]];
      let textWays = 0;
      for (let at = 0; at <= length; at++) nextWays[at] = 0;
      for (let at = 0; at <= length; at++) {
        if (kind === "string") {
          textWays = Math.min(2, textWays + ways[at]);
          addWays(key, start, length, literal, at, textWays);
        } else if (ways[at] > 0 && time !== null) {
          const end = Math.min(length, at + TIME_TEXT_BYTES_MAX);
          for (const bytes of timeLengthsIn(time, latin1(key.subarray(start + at, start + end)))) {
            addWays(key, start, length, literal, at + bytes, ways[at]);
          }
        } else if (ways[at] > 0) {
          const isNegative = kind === "int64" && key[start + at] === MINUS;
          const first = isNegative ? at + 1 : at;
          const digitsMax = key[start + first] !== ZERO ? INTEGER_BYTES_MAX : Number(!isNegative);
          const last = Math.min(length, first + digitsMax);
          for (let end = first + 1; end <= last && isDigit(key[start + end - 1]); end++) {
            addWays(key, start, length, literal, end, ways[at]);
          }
        }
      }
      for (let at = 0; at <= length; at++) ways[at] = nextWays[at];
    }
    return ways[length] === 1;
  }
}

/** Adds `count` ways to the end of `literal`, if the key has that text at `at`. */
function addWays(
  key: Uint8Array,
  start: number,
  length: number,
  literal: Uint8Array,
  at: number,
  count: number,
): void {
  const end = at + literal.length;
  if (count === 0 || end > length) return;
  for (let i = 0; i < literal.length; i++) if (key[start + at + i] !== literal[i]) return;
  nextWays[end] = Math.min(2, nextWays[end] + count);
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= NINE;
}

function copy(from: Uint8Array, start: number, end: number, to: Uint8Array, at: number): number {
  for (let i = start; i < end; i++) to[at + i - start] = from[i];
  return at + end - start;
}

function writeId(view: DataView, from: number, kind: KeyKind, to: Uint8Array, at: number): number {
  const high = kind === "int64" ? view.getInt32(from + 4, true) : view.getUint32(from + 4, true);
  if (Math.abs(high) < EXACT_HIGH_END) {
    return writeInteger(to, at, high * 2 ** 32 + view.getUint32(from, true));
  }
  const value = kind === "int64" ? view.getBigInt64(from, true) : view.getBigUint64(from, true);
  return writeText(String(value), to, at);
}

function writeText(text: string, to: Uint8Array, at: number): number {
  return at + encoder.encodeInto(text, to.subarray(at)).written;
}
