// A lower bound on the number of distinct names in a command, which sizes a new hash or set.
//
// A collection that starts at nearly its final size avoids the splits that take a third of a bulk
// insertion. The hash function needs no key, because collisions only lower the bound.
import { pooledWords } from "../bytes/pooled_arrays.ts";

/** With fewer names, a collection simply grows as they are added. */
export const COUNTED_NAMES_MIN = 1024;
const SCATTER = 0x9e3779b1;

export class DistinctNames {
  /** The number of names that certainly differ, and the total size of their entries. */
  count = 0;
  words = 0;
  readonly #bits: Int32Array;
  readonly #shift: number;

  /** Allocates 8 to 16 bits for each of `names` names, which misses about one name in twenty. */
  constructor(names: number) {
    this.#shift = Math.clz32(names | 4) - 3;
    this.#bits = pooledWords(1 << 27 - this.#shift);
  }

  /** Adds a name whose entry takes `words`. `view` must be readable for 3 bytes past `end`. */
  add(view: DataView, start: number, end: number, words: number): void {
    let hash = end - start;
    for (let at = start; at < end; at += 4) {
      const word = view.getInt32(at, true) << Math.max(0, at + 4 - end) * 8;
      hash = Math.imul(hash ^ word, SCATTER);
      hash ^= hash >>> 15;
    }
    const bit = Math.imul(hash, SCATTER) >>> this.#shift;
    if ((this.#bits[bit >>> 5] & 1 << bit) !== 0) return;
    this.#bits[bit >>> 5] |= 1 << bit;
    this.count++;
    this.words += words;
  }

  /** Whether there are too many names for an integer array, or for a hash that keeps its order. */
  get areMany(): boolean {
    return this.count >= COUNTED_NAMES_MIN;
  }
}
