// The set of keys that a scan has returned. SCAN may return a key twice while other keys are
// deleted, and Redis refuses to load a file with duplicate keys.
import { Crc64 } from "../../rdb/crc64.ts";

const SLOTS_START = 1024;
/**
 * The CRC's seed. It is nonzero, so that keys that differ only in leading zero bytes have different
 * checksums.
 */
const SEED = 0x9e3779b9 | 0;

/**
 * Stores the CRC-64 of each key. Keys that differ only within 8 consecutive bytes never collide.
 * Any other two keys collide with a probability of 1 in 10^19.
 */
export class SeenKeys {
  /** Two words per slot: the checksum's low and high half. A high half of 0 marks a free slot. */
  #slots = new Int32Array(2 * SLOTS_START);
  #count = 0;
  readonly #sum = new Crc64();

  get size(): number {
    return this.#count;
  }

  /** Adds the key. Returns false if it was already present. */
  add(bytes: Uint8Array, start: number, end: number): boolean {
    const sum = this.#sum;
    sum.low = sum.high = SEED;
    sum.add(bytes, start, end);
    // A high half of 0 is reserved for free slots.
    const isNew = this.#put(sum.low, sum.high === 0 ? 1 : sum.high);
    if (isNew && ++this.#count * 3 > this.#slots.length) this.#grow();
    return isNew;
  }

  clear(): void {
    this.#slots = new Int32Array(2 * SLOTS_START);
    this.#count = 0;
  }

  #put(low: number, high: number): boolean {
    const slots = this.#slots, mask = slots.length - 1;
    for (let at = 2 * low & mask;; at = at + 2 & mask) {
      if (slots[at + 1] === 0) {
        slots[at] = low;
        slots[at + 1] = high;
        return true;
      }
      if (slots[at] === low && slots[at + 1] === high) return false;
    }
  }

  #grow(): void {
    const old = this.#slots;
    this.#slots = new Int32Array(2 * old.length);
    for (let i = 0; i < old.length; i += 2) if (old[i + 1] !== 0) this.#put(old[i], old[i + 1]);
  }
}
