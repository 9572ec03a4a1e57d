// Maps an element to a HyperLogLog register and value, using MurmurHash64A with Redis's seed.
//
// 64-bit values are held in two words, because BigInt would take longer than the rest of PFADD.

const SEED = 0xadc83b19 | 0;
const M_HIGH = 0xc6a4a793 | 0;
const M_LOW = 0x5bd1e995;
/** The low bits of the hash select the register. */
const INDEX_BITS = 14;
const INDEX_MASK = (1 << INDEX_BITS) - 1;

export class ElementHash {
  /** The index of the element's register. */
  index = 0;
  /** The value for that register: 1 + the number of trailing zeros in the rest of the hash. */
  run = 0;
  #high = 0;
  #low = 0;

  /** Hashes the bytes `[start, end)` of `view`, and sets `index` and `run`. */
  of(view: DataView, start: number, end: number): void {
    const length = end - start;
    this.#high = 0;
    this.#low = length;
    this.#multiply();
    this.#low ^= SEED;
    let at = start;
    for (; at + 8 <= end; at += 8) {
      this.#mix(view.getInt32(at, true), view.getInt32(at + 4, true));
    }
    if (at < end) {
      let low = 0, high = 0;
      for (let i = 0; at + i < end; i++) {
        const byte = view.getUint8(at + i);
        if (i < 4) low |= byte << (i * 8);
        else high |= byte << (i * 8 - 32);
      }
      this.#low ^= low;
      this.#high ^= high;
      this.#multiply();
    }
    this.#fold();
    this.#multiply();
    this.#fold();
    this.#setRegister();
  }

  #mix(low: number, high: number): void {
    const hashLow = this.#low, hashHigh = this.#high;
    this.#low = low;
    this.#high = high;
    this.#multiply();
    this.#fold();
    this.#multiply();
    this.#low ^= hashLow;
    this.#high ^= hashHigh;
    this.#multiply();
  }

  /** x ^= x >> 47 */
  #fold(): void {
    this.#low ^= this.#high >>> 15;
  }

  /** x *= m, in 64 bits. */
  #multiply(): void {
    const low = this.#low, a = low >>> 16, b = low & 0xffff, c = M_LOW >>> 16, d = M_LOW & 0xffff;
    // No product or sum here exceeds 32 bits.
    const middle = Math.imul(a, d) + (Math.imul(b, d) >>> 16) | 0;
    const cross = Math.imul(b, c) + (middle & 0xffff) | 0;
    const carried = Math.imul(a, c) + (middle >>> 16) + (cross >>> 16);
    this.#high = (carried + Math.imul(this.#high, M_LOW) + Math.imul(low, M_HIGH)) | 0;
    this.#low = Math.imul(low, M_LOW);
  }

  #setRegister(): void {
    this.index = this.#low & INDEX_MASK;
    const low = (this.#low >>> INDEX_BITS) | (this.#high << (32 - INDEX_BITS));
    // A sentinel above the highest bit bounds the run of zeros.
    const high = (this.#high >>> INDEX_BITS) | (1 << (32 - INDEX_BITS));
    this.run = low !== 0 ? trailingZeros(low) + 1 : trailingZeros(high) + 33;
  }
}

function trailingZeros(word: number): number {
  return 31 - Math.clz32(word & -word);
}
