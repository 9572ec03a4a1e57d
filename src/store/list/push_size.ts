// The size of the elements that one command pushes onto a list, and the memory to reserve for them.
import { isBlockLength } from "../memory/outside_value.ts";
import { OutsideReservation, withOpenPages } from "../memory/reservation.ts";
import { OUTSIDE_BYTES } from "./list_parts.ts";
import { entryBytes } from "./segment.ts";

/** Longer elements are stored outside their segment. */
export const INLINE_BYTES_MAX = 1024;
/** Pushes fill at least seven eighths of a leaf. The rest of this factor is for the tree's nodes. */
const LEAF_FACTOR = 1.16;

export class PushSize {
  elements = 0;
  /** The length of the elements, not counting blocks, which are allocated beforehand. */
  bytes = 0;
  hasOutside = false;
  #leafBytes = 0;
  readonly #outside = new OutsideReservation();

  clear(): void {
    this.elements = 0;
    this.bytes = 0;
    this.hasOutside = false;
    this.#leafBytes = 0;
    this.#outside.clear();
  }

  add(lengthBytes: number): void {
    this.elements++;
    if (lengthBytes > INLINE_BYTES_MAX) return this.#addOutside(lengthBytes);
    this.bytes += lengthBytes;
    this.#leafBytes += lengthBytes;
  }

  #addOutside(lengthBytes: number): void {
    this.hasOutside = true;
    this.#leafBytes += OUTSIDE_BYTES;
    if (isBlockLength(lengthBytes)) return;
    this.bytes += lengthBytes;
    this.#outside.addValue(lengthBytes);
  }

  get reservedBytes(): number {
    const bytes = this.#leafBytes + this.elements * entryBytes(false);
    return withOpenPages(bytes, bytes * LEAF_FACTOR) + this.#outside.bytes;
  }
}
