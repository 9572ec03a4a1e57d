// The arguments of HMATRIX and HROWS. They are copied, because the read buffer serves other clients
// between time slices.
import { dataViewOf, pooledBytes, pooledWords } from "../../bytes/pooled_arrays.ts";
import { WORD_PADDING_BYTES } from "../../limits.ts";
import type { Names } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";

/** The position of the first key, after the name and `numkeys`. */
const FIRST_KEY = 2;
/** FIELDS and `numfields`. */
const FIELD_HEADER_COUNT = 2;
/** An argument's start and end, and a key's hash. */
const INDEX_BYTES_PER_ARGUMENT = 12;
const BAD_KEY_COUNT = "ERR numkeys must be a positive integer that matches the number of keys";
const NO_FIELDS = "ERR Mandatory argument FIELDS is missing or not at the right position";
const BAD_FIELD_COUNT = "ERR The `numfields` parameter must match the number of arguments";
const encoder = new TextEncoder();

/**
 * Checks the counts of the loaded command, which has `optionCount` arguments between its keys and
 * FIELDS. Returns the position after the keys, or an error.
 */
export function endOfKeys(c: CommandContext, optionCount: number): number | string {
  const end = FIRST_KEY + c.argInteger(1);
  if (!(end > FIRST_KEY && end < c.argCount)) return BAD_KEY_COUNT;
  const firstField = end + optionCount + FIELD_HEADER_COUNT;
  if (firstField >= c.argCount || !c.argIs(end + optionCount, "FIELDS")) return NO_FIELDS;
  return c.argInteger(firstField - 1) === c.argCount - firstField ? end : BAD_FIELD_COUNT;
}

export class RowCall {
  readonly keys: Names;
  readonly fields: Names;
  /** The hash of each key in the client's database. */
  readonly hashes: Int32Array;
  /** The memory of this copy. */
  readonly bytes: number;

  readonly #text: Uint8Array;
  readonly #starts: Int32Array;
  readonly #ends: Int32Array;

  /** `keysEnd` is the result of `endOfKeys()`. */
  constructor(c: CommandContext, keysEnd: number, optionCount: number) {
    const { batch: { bytes, argStart, argEnd, argHash }, first, argCount } = c;
    const offset = argStart[first];
    const length = argEnd[first + argCount - 1] - offset;
    const text = pooledBytes(length + WORD_PADDING_BYTES);
    const starts = pooledWords(argCount);
    const ends = pooledWords(argCount);
    text.set(bytes.subarray(offset, offset + length));
    for (let i = 0; i < argCount; i++) {
      starts[i] = argStart[first + i] - offset;
      ends[i] = argEnd[first + i] - offset;
    }
    const view = dataViewOf(text);
    const namesIn = (from: number, to: number): Names => ({
      view,
      starts: starts.subarray(from, to),
      ends: ends.subarray(from, to),
    });
    this.keys = namesIn(FIRST_KEY, keysEnd);
    this.fields = namesIn(keysEnd + optionCount + FIELD_HEADER_COUNT, argCount);
    this.hashes = pooledWords(keysEnd - FIRST_KEY);
    this.hashes.set(argHash.subarray(first + FIRST_KEY, first + keysEnd));
    this.bytes = length + argCount * INDEX_BYTES_PER_ARGUMENT;
    this.#text = text;
    this.#starts = starts;
    this.#ends = ends;
  }

  get keyCount(): number {
    return this.hashes.length;
  }

  get fieldCount(): number {
    return this.fields.starts.length;
  }

  /** The buffer that `keys` and `fields` refer to. */
  get text(): Uint8Array {
    return this.#text;
  }

  keyAt(index: number): Uint8Array {
    return this.#argumentAt(FIRST_KEY + index);
  }

  /** Returns the same command for only the keys with these indexes. */
  argumentsFor(indexes: readonly number[]): Uint8Array[] {
    const args = [this.#argumentAt(0), encoder.encode(String(indexes.length))];
    for (const index of indexes) args.push(this.keyAt(index));
    for (let at = FIRST_KEY + this.keyCount; at < this.#starts.length; at++) {
      args.push(this.#argumentAt(at));
    }
    return args;
  }

  #argumentAt(position: number): Uint8Array {
    return this.#text.subarray(this.#starts[position], this.#ends[position]);
  }
}
