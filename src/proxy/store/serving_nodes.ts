// When other nodes have last served a lookup of any worker of this process.
//
// It only saves requests to replicas, so a node that another has displaced from its slot does no harm.
import { crc32 } from "node:zlib";

/** The words of a slot. */
const CHECKSUM = 0;
const SERVED_AT = 1;
const SLOT_WORDS = 2;

export class ServingNodes {
  readonly #words: Float64Array;

  constructor(memory: SharedArrayBuffer) {
    this.#words = new Float64Array(memory);
  }

  note(node: string): void {
    const checksum = crc32(node);
    const at = this.#slotOf(checksum);
    this.#words[at + CHECKSUM] = checksum;
    this.#words[at + SERVED_AT] = Date.now();
  }

  /** Returns the time since the node has served a lookup, or Infinity. */
  silenceMs(node: string): number {
    const checksum = crc32(node);
    const at = this.#slotOf(checksum);
    if (this.#words[at + CHECKSUM] !== checksum) return Infinity;
    // The system's clock may have been set back.
    return Math.abs(Date.now() - this.#words[at + SERVED_AT]);
  }

  #slotOf(checksum: number): number {
    return checksum % (this.#words.length / SLOT_WORDS) * SLOT_WORDS;
  }
}
