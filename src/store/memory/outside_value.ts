// Field values, list elements and names that are stored outside their segment: chains of parts, or blocks of whole pages.
//
// The segment holds two words: the length in bytes, then the chain's first part or the block's first page + 1. A part that
// moves finds its segment by its number, whose meaning depends on the owner's type. The caller holds the write lock unless
// stated otherwise.
import type { PiecewiseBytes } from "../../bytes/piecewise_bytes.ts";
import { dropBlock } from "./page.ts";
import { Block, linkBlock, pinBlock, type PinnedBlock, stageBlock } from "./block.ts";
import * as L from "../layout.ts";
import { dropLong, longBytes, LongValue, makeLong, PART_VALUE_BYTES } from "./long_value.ts";
import type { Shard } from "../shard.ts";
import { whileKept } from "../shard_lock.ts";

/** The bytes of such a value. */
export interface OutsideValue extends PiecewiseBytes {
  readonly lengthBytes: number;
}

/** Longer values are blocks: pinned to be read, and never changed in place. */
export function isBlockLength(lengthBytes: number): boolean {
  return lengthBytes > L.LONG_VALUE_BYTES_MAX;
}

/** Makes a value of `lengthBytes` (above 0) for the caller to fill, and gives what refers to it; 0 if there is no memory. */
export function makeValue(
  shard: Shard,
  ownerHash: number,
  number: number,
  lengthBytes: number,
): number {
  if (!isBlockLength(lengthBytes)) return makeLong(shard, ownerHash, number, lengthBytes);
  const block = whileKept(shard.words, () => stageBlock(shard, lengthBytes));
  if (block === null) return 0;
  linkBlock(block);
  return block.firstPage + 1;
}

export function freeValue(shard: Shard, lengthBytes: number, value: number): void {
  if (isBlockLength(lengthBytes)) dropBlock(shard, value - 1);
  else dropLong(shard, value);
}

/** Units of 8 bytes that such a value takes. */
export function valueUnits(lengthBytes: number): number {
  if (isBlockLength(lengthBytes)) return Math.ceil(lengthBytes / L.PAGE_BYTES) * L.PAGE_UNITS;
  return longBytes(lengthBytes) >>> 3;
}

/** Whether a value of one length may be written where one of the other lies. */
export function isSameForm(oldBytes: number, lengthBytes: number): boolean {
  return !isBlockLength(oldBytes) && !isBlockLength(lengthBytes) &&
    Math.ceil(oldBytes / PART_VALUE_BYTES) === Math.ceil(lengthBytes / PART_VALUE_BYTES) &&
    longBytes(oldBytes) === longBytes(lengthBytes);
}

/** Length of the value that the entry with its words at `word` refers to; without lock too. */
export function lengthAt(shard: Shard, word: number): number {
  return shard.i32[word] & 0x7fffffff;
}

/** The bytes of that value; without lock too, where they may be torn. */
export function valueAt(shard: Shard, word: number): OutsideValue {
  return valueOf(shard, lengthAt(shard, word), shard.i32[word + 1]);
}

export function valueOf(shard: Shard, lengthBytes: number, value: number): OutsideValue {
  return isBlockLength(lengthBytes)
    ? new Block(shard, (value - 1) & shard.pageMask, lengthBytes)
    : new LongValue(shard, value & shard.unitMask, lengthBytes);
}

/** The first page of that value, which is a block. */
export function blockPageAt(shard: Shard, word: number): number {
  return shard.i32[word + 1] - 1;
}

/** Pins it; under a lock. */
export function pinAt(shard: Shard, word: number): PinnedBlock {
  return pinBlock(shard, blockPageAt(shard, word), lengthAt(shard, word));
}
