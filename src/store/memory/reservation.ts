// The memory that a write of many elements reserves before it changes a collection.
//
// Keys are evicted to make room for a reservation, so it must be close to what the write uses. It
// covers the new elements. It cannot cover the existing segments that move to larger slots, because
// that may be the whole collection, as after a bulk load. A write that runs out of memory for those
// is undone, or completed with the overdraft.
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";
import { CLASS_UNITS, classOfUnits, NEARBY_SIZE_FACTOR, SMALL_SHARD_PAGES } from "./arena.ts";
import { longBytes, PART_VALUE_BYTES } from "./long_value.ts";
import { isOutsideName } from "./outside_name.ts";
import { isBlockLength, valueUnits } from "./outside_value.ts";
import { grantPages } from "./page.ts";

/** Growing segments pass through many size classes, and leave a partly used page in each. */
const OPEN_PAGES = 16;
/** A short write mostly fills pages that are open, and needs at most this many times its size. */
const SHORT_WRITE_FACTOR = 3;
/**
 * The memory that segments take per byte of their entries, and per entry, with their unused space
 * and the slots that they have outgrown. Measured per byte: 1.2 to 1.35, and 1.7 for tiny entries.
 */
const SEGMENT_FACTOR = 1.4;
const SEGMENT_BYTES_PER_ENTRY = 12;
const SEGMENT_FACTOR_MIN = 1.2;

/** Returns the memory for `count` entries, of `bytes` in all, in a hash, set or sorted set. */
export function segmentBytes(bytes: number, count: number): number {
  return withOpenPages(bytes, bytes * SEGMENT_FACTOR + count * SEGMENT_BYTES_PER_ENTRY);
}

/**
 * Returns about the least memory for entries of `bytes`. A new collection needs no reservation, but
 * asks for this much if it has not fitted, so that nothing is evicted for one that never will.
 */
export function segmentBytesMin(bytes: number): number {
  return Math.ceil(bytes * SEGMENT_FACTOR_MIN);
}

/** Returns the memory for `dataBytes` in growing segments, whose slots take `slotBytes`. */
export function withOpenPages(dataBytes: number, slotBytes: number): number {
  return Math.min(dataBytes * SHORT_WRITE_FACTOR, Math.ceil(slotBytes) + OPEN_PAGES * L.PAGE_BYTES);
}

/** Reserves `bytes` until `endGrant()`. Returns false if they are not available. */
export function grant(shard: Shard, bytes: number): boolean {
  return grantAmply(shard, bytes) || grantPages(shard, pagesFor(bytes));
}

/** Like `grant()`, but also requires spare pages. */
export function grantAmply(shard: Shard, bytes: number): boolean {
  return grantPages(shard, pagesFor(bytes) + OPEN_PAGES);
}

function pagesFor(bytes: number): number {
  return Math.ceil(bytes / L.PAGE_BYTES) + 1;
}

/** Adds up the memory for names and values that have slots or pages of their own. */
export class OutsideReservation {
  #bytes = 0;
  /** The part of `#bytes` in slots whose size follows from their contents. */
  #slotBytes = 0;
  readonly #sizeClasses = new Set<number>();

  clear(): void {
    if (this.#bytes === 0) return;
    this.#bytes = 0;
    this.#slotBytes = 0;
    this.#sizeClasses.clear();
  }

  /** Adds a name of this length. A name that fits in its segment adds nothing. */
  addName(nameBytes: number): void {
    if (isOutsideName(nameBytes)) this.addValue(nameBytes);
  }

  /** Adds a chain of parts, or a block. */
  addValue(lengthBytes: number): void {
    const restBytes = isBlockLength(lengthBytes) ? 0 : lengthBytes % PART_VALUE_BYTES;
    this.#bytes += valueUnits(lengthBytes - restBytes) * 8;
    if (restBytes > 0) this.addSlot(longBytes(restBytes));
  }

  /** Adds a slot of at least `bytes`, with its share of the unused end of its page. */
  addSlot(bytes: number): void {
    const sizeClass = classOfUnits((bytes + 7) >>> 3);
    const shareBytes = Math.ceil(L.PAGE_BYTES / Math.floor(L.PAGE_UNITS / CLASS_UNITS[sizeClass]));
    this.#bytes += shareBytes;
    this.#slotBytes += shareBytes;
    this.#sizeClasses.add(sizeClass);
  }

  get bytes(): number {
    if (this.#bytes === 0) return 0;
    const classCount = this.#sizeClasses.size;
    // A small shard fills the pages of one size class with smaller values too.
    const mixedBytes = classCount > 1
      ? Math.min(this.#slotBytes, SMALL_SHARD_PAGES * L.PAGE_BYTES)
      : 0;
    const spareBytes = classCount * L.PAGE_BYTES + Math.ceil(mixedBytes * (NEARBY_SIZE_FACTOR - 1));
    return Math.min(this.#bytes * SHORT_WRITE_FACTOR, this.#bytes + spareBytes);
  }
}
