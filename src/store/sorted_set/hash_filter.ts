// A Bloom filter with one bit per hash, which rules out most members that a sorted set lacks.
import { pooledWords } from "../../bytes/pooled_arrays.ts";

export class HashFilter {
  readonly #bits: Int32Array;
  readonly #shift: number;

  /** Allocates 8 to 16 bits for each of `count` hashes. */
  constructor(count: number) {
    this.#shift = Math.clz32(count | 4) + 2;
    this.#bits = pooledWords(1 << 32 - this.#shift);
  }

  add(hash: number): void {
    this.#bits[hash >>> this.#shift] |= 1 << hash;
  }

  passes(hash: number): boolean {
    return (this.#bits[hash >>> this.#shift] & 1 << hash) !== 0;
  }
}
