// The `ValueType` functions for long strings, whose record refers to their first part.
//
// The caller holds the shard's write lock unless stated otherwise.
import { dropLong, longBytes } from "../memory/long_value.ts";
import { longPartOf, valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";

export function dropParts(shard: Shard, ref: number): void {
  dropLong(shard, longPartOf(shard, ref));
}

/** Safe without a lock. */
export function partBytes(shard: Shard, ref: number): number {
  return longBytes(valueBytesOf(shard, ref));
}

/** Returns whether `part` is the string's first part. */
export function ownsPart(shard: Shard, ref: number, part: number): boolean {
  return part === longPartOf(shard, ref);
}

export function relinkPart(shard: Shard, ref: number, _from: number, to: number): void {
  shard.i32[valueStartOf(shard, ref) >>> 2] = to;
}
