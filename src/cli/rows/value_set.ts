// An exact set of byte strings that numbers its members, for tens of millions of keys.
import { compareBytes } from "../../bytes/piecewise_bytes.ts";
import { Cells, VARYING } from "../parquet/cells.ts";

export const ABSENT = -1;
/** Members are stored in blocks, so that growth copies little, and no offset exceeds 32 bits. */
const BLOCK_BITS = 14;
const IN_BLOCK_MASK = (1 << BLOCK_BITS) - 1;
const SLOTS_START = 1024;
const FNV_PRIME = 0x01000193;

export class ValueSet {
  size = 0;
  readonly #blocks: Cells[] = [];
  /** Two words per slot: the hash, and the member's number plus 1, which is 0 in a free slot. */
  #slots = new Int32Array(2 * SLOTS_START);

  /** Returns the number of a cell's value. A new member gets the number `size`. */
  add(cells: Cells, index: number): number {
    const hash = hashOf(cells, index);
    const at = this.#find(cells, index, hash);
    if (this.#slots[at + 1] !== 0) return this.#slots[at + 1] - 1;
    if ((this.size & IN_BLOCK_MASK) === 0) {
      this.#blocks.push(new Cells(VARYING, this.#blocks.at(-1)?.length));
    }
    const block = this.#blocks.at(-1)!;
    const start = block.begin(cells.endOf(index) - cells.startOf(index));
    block.finish(block.copyValue(cells, index, start));
    this.size++;
    this.#slots[at] = hash;
    this.#slots[at + 1] = this.size;
    if (this.size * 3 > this.#slots.length) this.#grow();
    return this.size - 1;
  }

  has(cells: Cells, index: number): boolean {
    return this.#slots[this.#find(cells, index, hashOf(cells, index)) + 1] !== 0;
  }

  bytesOf(member: number): Uint8Array {
    return this.#blocks[member >> BLOCK_BITS].bytesOf(member & IN_BLOCK_MASK);
  }

  /** The members in the order of their numbers. */
  get blocks(): readonly Cells[] {
    return this.#blocks;
  }

  /** Returns the slot that has the value, or the free slot for it. */
  #find(cells: Cells, index: number, hash: number): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let at = 2 * hash & mask;
    for (; slots[at + 1] !== 0; at = at + 2 & mask) {
      if (slots[at] === hash && this.#equals(slots[at + 1] - 1, cells, index)) break;
    }
    return at;
  }

  #equals(member: number, cells: Cells, index: number): boolean {
    return compareBytes(this.bytesOf(member), cells.bytesOf(index)) === 0;
  }

  #grow(): void {
    const old = this.#slots;
    const slots = new Int32Array(2 * old.length);
    const mask = slots.length - 1;
    for (let i = 0; i < old.length; i += 2) {
      if (old[i + 1] === 0) continue;
      let at = 2 * old[i] & mask;
      while (slots[at + 1] !== 0) at = at + 2 & mask;
      slots[at] = old[i];
      slots[at + 1] = old[i + 1];
    }
    this.#slots = slots;
  }
}

/** FNV-1a, whose high bits are folded into the low ones that choose the slot. */
export function hashOf(cells: Cells, index: number): number {
  const { bytes } = cells;
  const end = cells.endOf(index);
  let hash = 0x811c9dc5 | 0;
  for (let at = cells.startOf(index); at < end; at++) hash = Math.imul(hash ^ bytes[at], FNV_PRIME);
  return hash ^ hash >>> 15;
}
