// Long values: strings and field values that exceed one slot, stored as a chain of parts.
//
// All parts have the same size except the last, which fits the remainder. This wastes at most an
// eighth of the memory, and needs no dedicated pages. The owner stores the length and the first
// part's reference. Parts can move, so they are copied and never sent in place. A lock-free copy
// may be torn, and the caller validates the seqlock. Changes require the shard's write lock.
import type { PieceLocator, PiecewiseBytes } from "../../bytes/piecewise_bytes.ts";
import { CLASS_UNITS, classOfUnits } from "./arena.ts";
import * as L from "../layout.ts";
import {
  allocateDataPart,
  freePart,
  nextPart,
  ownerHashOf,
  PART_HEADER_BYTES,
  partNumber,
  partUnits,
  payloadBank,
  payloadBase,
  setNextPart,
} from "./part.ts";
import type { Shard } from "../shard.ts";
import { copyWords } from "./word_ranges.ts";

/** The parts of a long value have one more header word: the previous part, or 0 in the first. */
const PREVIOUS_BYTES = 4;
const HEADER_BYTES = PART_HEADER_BYTES + PREVIOUS_BYTES;
const PART_SLOT_BYTES = L.PAGE_BYTES / 8;
/** Bytes of the value in each part but the last. */
export const PART_VALUE_BYTES = PART_SLOT_BYTES - HEADER_BYTES;

/**
 * A cursor over a long value's bytes, for which sequential access is cheap. Even in a torn read,
 * each piece is nonempty and within the view.
 */
export class LongValue implements PiecewiseBytes, PieceLocator {
  start = 0;
  #part: number;
  #partStart = 0;

  constructor(readonly shard: Shard, readonly firstPart: number, readonly lengthBytes: number) {
    this.#part = firstPart;
  }

  get locator(): PieceLocator {
    return this;
  }

  get memory(): Uint8Array<SharedArrayBuffer> {
    return payloadBank(this.shard, this.#part).u8;
  }

  /**
   * Returns the contiguous bytes at `offset`, up to `bytesMax` of them. `offset` must be within the
   * value.
   */
  piece(offset: number, bytesMax: number): Uint8Array<SharedArrayBuffer> {
    const count = this.seek(offset, bytesMax);
    return this.memory.subarray(this.start, this.start + count);
  }

  seek(offset: number, bytesMax: number): number {
    if (offset < this.#partStart) this.#part = this.firstPart, this.#partStart = 0;
    while (offset >= this.#partStart + PART_VALUE_BYTES) {
      this.#part = nextPart(this.shard, this.#part);
      this.#partStart += PART_VALUE_BYTES;
    }
    const inPart = offset - this.#partStart;
    this.start = firstValueWord(this.shard, this.#part) * 4 + inPart;
    return Math.min(bytesMax, this.lengthBytes - offset, PART_VALUE_BYTES - inPart);
  }
}

/**
 * Allocates a value of `lengthBytes` (above 0) for the caller to fill. Returns its first part, or 0
 * if out of memory. `ownerHash` is the key's hash. `number` is stored in each part. When a part
 * moves, the collection that owns it uses that number to find its reference to this value.
 */
export function allocateLong(
  shard: Shard,
  ownerHash: number,
  number: number,
  lengthBytes: number,
): number {
  let first = 0, last = 0;
  for (let left = lengthBytes; left > 0; left -= PART_VALUE_BYTES) {
    const words = (Math.min(left, PART_VALUE_BYTES) + PREVIOUS_BYTES + 3) >>> 2;
    const part = allocateDataPart(shard, ownerHash, number, words, words);
    if (part === 0) {
      if (first !== 0) dropLong(shard, first);
      return 0;
    }
    shard.i32[part * 2] |= L.FLAG_VALUE_PART;
    setPrevious(shard, part, last);
    if (first === 0) first = part;
    else setNextPart(shard, last, part);
    last = part;
  }
  return first;
}

/**
 * Extends a value to `newBytes`, and leaves the new bytes for the caller to fill. Returns its first
 * part, which may have changed. Returns 0 and changes nothing if out of memory.
 */
export function growLong(
  shard: Shard,
  firstPart: number,
  oldBytes: number,
  newBytes: number,
): number {
  let last = firstPart;
  for (let next = nextPart(shard, last); next !== 0; next = nextPart(shard, last)) last = next;
  const fullPartsBytes = Math.floor((oldBytes - 1) / PART_VALUE_BYTES) * PART_VALUE_BYTES;
  const slotBytes = partUnits(shard, last) * 8 - HEADER_BYTES;
  const capacity = Math.min(slotBytes, PART_VALUE_BYTES), wanted = newBytes - fullPartsBytes;
  const keepsLastPart = wanted <= capacity || capacity === PART_VALUE_BYTES;
  const keptBytes = keepsLastPart ? fullPartsBytes + capacity : fullPartsBytes;
  if (newBytes <= keptBytes) return firstPart;
  const hash = ownerHashOf(shard, last), number = partNumber(shard, last);
  const tail = allocateLong(shard, hash, number, newBytes - keptBytes);
  if (tail === 0) return 0;
  const before = keepsLastPart ? last : previousOf(shard, last);
  if (!keepsLastPart) {
    const from = firstValueWord(shard, last), to = firstValueWord(shard, tail);
    const words = (oldBytes - fullPartsBytes + 3) >>> 2;
    copyWords(payloadBank(shard, last), from, words, payloadBank(shard, tail), to);
    freePart(shard, last);
  }
  if (before === 0) return tail;
  setNextPart(shard, before, tail);
  setPrevious(shard, tail, before);
  return firstPart;
}

/** Frees all parts of a value. The caller removes the reference to it. */
export function dropLong(shard: Shard, firstPart: number): void {
  for (let part = firstPart; part !== 0;) {
    const next = nextPart(shard, part);
    freePart(shard, part);
    part = next;
  }
}

/** Returns the memory that the parts of a value of this length take. */
export function longBytes(lengthBytes: number): number {
  const fullPartsBytes = Math.floor(lengthBytes / PART_VALUE_BYTES),
    rest = lengthBytes % PART_VALUE_BYTES;
  const restUnits = rest === 0 ? 0 : CLASS_UNITS[classOfUnits((HEADER_BYTES + rest + 7) >>> 3)];
  return fullPartsBytes * PART_SLOT_BYTES + restUnits * 8;
}

/** Returns whether a part belongs to a long value, and not to a collection's own structure. */
export function isValuePart(shard: Shard, part: number): boolean {
  return (shard.i32[part * 2] & L.FLAG_VALUE_PART) !== 0;
}

/** Returns the first part of the value that `part` belongs to. */
export function firstValuePart(shard: Shard, part: number): number {
  for (let previous = previousOf(shard, part); previous !== 0;) {
    part = previous;
    previous = previousOf(shard, part);
  }
  return part;
}

/**
 * Updates the neighbours of a part that has moved to `to`. Returns true if it is the first part,
 * whose owner must be updated too.
 */
export function relinkNeighbours(shard: Shard, to: number): boolean {
  const next = nextPart(shard, to), previous = previousOf(shard, to);
  if (next !== 0) setPrevious(shard, next, to);
  if (previous === 0) return true;
  setNextPart(shard, previous, to);
  return false;
}

function firstValueWord(shard: Shard, part: number): number {
  return payloadBase(shard, part) + PREVIOUS_BYTES / 4;
}

function previousOf(shard: Shard, part: number): number {
  return payloadBank(shard, part).i32[payloadBase(shard, part)];
}

function setPrevious(shard: Shard, part: number, previous: number): void {
  payloadBank(shard, part).i32[payloadBase(shard, part)] = previous;
}
