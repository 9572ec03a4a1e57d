// The arguments of HMATRIX and HROWS, as a copy.
import { pooledWords } from "../../bytes/pooled_arrays.ts";
import { slotOf } from "../../bytes/slots.ts";
import type { Names, Store } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { ArgumentCopy } from "./argument_copy.ts";

/** The position of the first key, after the name and `numkeys`. */
export const FIRST_KEY = 2;
/** FIELDS and `numfields`. */
const FIELD_HEADER_COUNT = 2;
export const BAD_KEY_COUNT =
  "ERR numkeys must be a positive integer that matches the number of keys";
export const NO_FIELDS = "ERR FIELDS is missing, or numkeys does not match the number of keys";
export const BAD_FIELD_COUNT = "ERR The `numfields` parameter must match the number of arguments";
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
  /** The buffer that `keys` and `fields` refer to. */
  readonly text: Uint8Array;
  /** The memory of this copy. */
  readonly bytes: number;

  readonly #arguments: ArgumentCopy;

  /** `keysEnd` is the result of `endOfKeys()`. */
  constructor(c: CommandContext, keysEnd: number, optionCount: number) {
    const { batch: { argHash }, first, argCount } = c;
    const copy = new ArgumentCopy(c);
    const { view, offsets } = copy;
    this.text = copy.text;
    const namesIn = (from: number, to: number): Names => ({
      view,
      starts: offsets.subarray(from, to),
      ends: offsets.subarray(from + 1, to + 1),
    });
    this.keys = namesIn(FIRST_KEY, keysEnd);
    this.fields = namesIn(keysEnd + optionCount + FIELD_HEADER_COUNT, argCount);
    this.hashes = pooledWords(keysEnd - FIRST_KEY);
    this.hashes.set(argHash.subarray(first + FIRST_KEY, first + keysEnd));
    this.bytes = copy.bytes + this.hashes.byteLength;
    this.#arguments = copy;
  }

  get keyCount(): number {
    return this.hashes.length;
  }

  get fieldCount(): number {
    return this.fields.starts.length;
  }

  /** Computes `hashes` for another database. */
  hashKeys(store: Store, database: number): void {
    const { hashes, keys: { view, starts, ends } } = this;
    for (let i = 0; i < hashes.length; i++) {
      hashes[i] = store.hash(view, starts[i], ends[i], database);
    }
  }

  keyAt(index: number): Uint8Array {
    return this.#arguments.at(FIRST_KEY + index);
  }

  slotAt(index: number): number {
    return slotOf(this.text, this.keys.starts[index], this.keys.ends[index]);
  }

  /** Returns the same command for only the keys with these indexes. */
  argumentsFor(indexes: readonly number[]): Uint8Array[] {
    const args = [this.#arguments.at(0), encoder.encode(String(indexes.length))];
    for (const index of indexes) args.push(this.keyAt(index));
    for (let at = FIRST_KEY + this.keyCount; at < this.#arguments.count; at++) {
      args.push(this.#arguments.at(at));
    }
    return args;
  }
}
