// A set of texts that all workers share: a direct-mapped table of their checksums. A text may
// displace another, so absence must be the safe answer.
import { crc32 } from "node:zlib";
import { remembered } from "../../bytes/memoized.ts";

/** Each `variant` of a text is a member of its own, and needs no further checksum. */
export class SharedSet {
  readonly #slots: Uint32Array;

  constructor(memory: SharedArrayBuffer) {
    this.#slots = new Uint32Array(memory);
  }

  has(text: string, variant: number = 0): boolean {
    const checksum = memberOf(text, variant);
    return Atomics.load(this.#slots, checksum % this.#slots.length) === checksum;
  }

  add(text: string, variant: number = 0): void {
    const checksum = memberOf(text, variant);
    Atomics.store(this.#slots, checksum % this.#slots.length, checksum);
  }

  delete(text: string, variant: number = 0): void {
    const checksum = memberOf(text, variant);
    Atomics.compareExchange(this.#slots, checksum % this.#slots.length, checksum, 0);
  }
}

const checksumOf = remembered((text: string): number => crc32(text));

/** Never returns 0, which marks an empty slot. */
function memberOf(text: string, variant: number): number {
  return (checksumOf(text) ^ variant) >>> 0 || 1;
}
