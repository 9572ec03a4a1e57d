// Field values, list elements and names that are stored outside their segment: chains of parts, or
// blocks of whole pages.
//
// The segment holds two words: the length in bytes, then the chain's first part or the block's
// first page + 1. When a part moves, its part number leads to the segment that refers to it. The
// meaning of that number depends on the owner's type. The caller holds the write lock unless stated
// otherwise.
import type { PiecewiseBytes } from "../../bytes/piecewise_bytes.ts";
import { dropBlock } from "./page.ts";
import { Block, linkBlock, stageBlock } from "./block.ts";
import * as L from "../layout.ts";
import { allocateLong, dropLong, longBytes, LongValue, PART_VALUE_BYTES } from "./long_value.ts";
import type { Shard, ShardBank } from "../shard.ts";
import { withReentrantLock } from "../shard_lock.ts";
import { PinnedBlock } from "./page_pins.ts";

export interface OutsideValue extends PiecewiseBytes {
  readonly lengthBytes: number;
}

/**
 * Returns whether a value of this length is a block, which is pinned to be read and never changed
 * in place.
 */
export function isBlockLength(lengthBytes: number): boolean {
  return lengthBytes > L.LONG_VALUE_BYTES_MAX;
}

/**
 * Allocates a value of `lengthBytes` (above 0) for the caller to fill. Returns its reference, or 0
 * if out of memory.
 */
export function allocateValue(
  shard: Shard,
  ownerHash: number,
  number: number,
  lengthBytes: number,
): number {
  if (!isBlockLength(lengthBytes)) return allocateLong(shard, ownerHash, number, lengthBytes);
  const block = withReentrantLock(shard.words, () => stageBlock(shard, lengthBytes));
  if (block === null) return 0;
  linkBlock(shard, block);
  return block.firstPage + 1;
}

export function freeValue(shard: Shard, lengthBytes: number, value: number): void {
  if (isBlockLength(lengthBytes)) dropBlock(shard, value - 1);
  else dropLong(shard, value);
}

/** Returns the memory that a value of this length takes, in 8-byte units. */
export function valueUnits(lengthBytes: number): number {
  if (isBlockLength(lengthBytes)) return Math.ceil(lengthBytes / L.PAGE_BYTES) * L.PAGE_UNITS;
  return longBytes(lengthBytes) >>> 3;
}

/** Returns whether a value of `lengthBytes` can overwrite one of `oldBytes` in place. */
export function fitsInPlace(oldBytes: number, lengthBytes: number): boolean {
  return !isBlockLength(oldBytes) && !isBlockLength(lengthBytes) &&
    Math.ceil(oldBytes / PART_VALUE_BYTES) === Math.ceil(lengthBytes / PART_VALUE_BYTES) &&
    longBytes(oldBytes) === longBytes(lengthBytes);
}

/** Returns the length of the value whose two words are at `word`. Safe without a lock. */
export function lengthAt(bank: ShardBank, word: number): number {
  return bank.i32[word] & 0x7fffffff;
}

/** Returns the value whose two words are at `word`. Without a lock, its bytes may be torn. */
export function valueAt(bank: ShardBank, word: number): OutsideValue {
  return valueOf(bank.shard, lengthAt(bank, word), bank.i32[word + 1]);
}

export function valueOf(shard: Shard, lengthBytes: number, value: number): OutsideValue {
  return isBlockLength(lengthBytes)
    ? new Block(shard, (value - 1) & shard.pageMask, lengthBytes)
    : new LongValue(shard, value & shard.unitMask, lengthBytes);
}

/** Returns the first page of the block whose two words are at `word`. */
export function blockPageAt(bank: ShardBank, word: number): number {
  return bank.i32[word + 1] - 1;
}

/** Pins the block whose two words are at `word`. Requires the read or write lock. */
export function pinAt(bank: ShardBank, word: number): PinnedBlock {
  return new PinnedBlock(bank.shard, blockPageAt(bank, word), 0, lengthAt(bank, word));
}
