// A set of texts that all workers share: a direct-mapped table of their checksums. A text may
// displace another, so absence must be the safe answer.
import { crc32 } from "node:zlib";
import { remembered } from "../../bytes/memoized.ts";

export class SharedSet {
  readonly #slots: Uint32Array;

  constructor(memory: SharedArrayBuffer) {
    this.#slots = new Uint32Array(memory);
  }

  has(text: string): boolean {
    const checksum = checksumOf(text);
    return Atomics.load(this.#slots, checksum % this.#slots.length) === checksum;
  }

  add(text: string): void {
    const checksum = checksumOf(text);
    Atomics.store(this.#slots, checksum % this.#slots.length, checksum);
  }

  delete(text: string): void {
    const checksum = checksumOf(text);
    Atomics.compareExchange(this.#slots, checksum % this.#slots.length, checksum, 0);
  }
}

/** Never returns 0, which marks an empty slot. */
const checksumOf = remembered((text: string): number => crc32(text) || 1);
