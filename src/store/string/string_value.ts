// Access to the bytes of an uncompressed string, whether in its record, in parts or in a block.
//
// A lock-free read may be torn. Each piece is still nonempty and within the view, and the caller
// validates the seqlock.
import type { PieceLocator, PiecewiseBytes } from "../../bytes/piecewise_bytes.ts";
import { Block } from "../memory/block.ts";
import * as L from "../layout.ts";
import { LongValue } from "../memory/long_value.ts";
import { blockPageOf, isBlock, isLong, longPartOf, valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";

export interface StringValue extends PiecewiseBytes {
  readonly lengthBytes: number;
}

/** Returns the bytes of an uncompressed string. Without the lock, its length may be gigabytes. */
export function stringValue(shard: Shard, ref: number): StringValue {
  if (!isBlock(shard, ref)) return slotValue(shard, ref);
  return new Block(shard, blockPageOf(shard, ref), valueBytesOf(shard, ref));
}

/** Like `stringValue()`, for a string that is not a block. Safe in a lock-free read. */
export function slotValue(shard: Shard, ref: number): StringValue {
  const valueBytes = valueBytesOf(shard, ref);
  if (isLong(shard, ref)) {
    const bytes = Math.min(valueBytes, L.LONG_VALUE_BYTES_MAX);
    return new LongValue(shard, longPartOf(shard, ref), bytes);
  }
  const bytes = Math.min(valueBytes, L.INLINE_VALUE_BYTES_MAX);
  return new RecordValue(shard.u8, valueStartOf(shard, ref), bytes);
}

class RecordValue implements StringValue, PieceLocator {
  start = 0;

  constructor(readonly memory: Uint8Array, readonly base: number, readonly lengthBytes: number) {}

  get locator(): PieceLocator {
    return this;
  }

  seek(offset: number, bytesMax: number): number {
    this.start = this.base + offset;
    return Math.max(0, Math.min(bytesMax, this.lengthBytes - offset));
  }

  piece(offset: number, bytesMax: number): Uint8Array {
    const count = this.seek(offset, bytesMax);
    return this.memory.subarray(this.start, this.start + count);
  }
}
