// The table of value types: how to free, measure, move and expire each type's data.
//
// Code that frees, counts, moves, evicts or expires keys dispatches through this table. A new type
// therefore needs only its own files and one row here. The fast paths for strings and hash fields
// bypass it. A row's functions must not import `entries.ts`, which calls them to free values.
import * as fields from "./hash/field_expiry.ts";
import * as hashParts from "./hash/hash_parts.ts";
import * as L from "./layout.ts";
import * as lists from "./list/list_parts.ts";
import { dropLong, longBytes } from "./memory/long_value.ts";
import { longPartOf, valueBytesOf, valueStartOf } from "./record.ts";
import type { Shard } from "./shard.ts";
import * as sortedSets from "./sorted_set/sorted_set_parts.ts";
import * as streams from "./stream/stream_parts.ts";
import { type FieldTest } from "./hash/field_expiry.ts";

/**
 * One type's operations on the value of record `ref`. The operations on parts are called only if
 * `mayHaveParts()`. They require the shard's write lock unless stated otherwise.
 */
export interface ValueType {
  /**
   * Frees all parts, or queues them for lazy freeing if they are many. The record is freed next.
   */
  dropParts(shard: Shard, ref: number): void;
  /**
   * Frees about `partsMax` descendants of a part queued for lazy freeing (see `lazy_free.ts`), and
   * returns how many. A lower result means that none is left. The caller then frees `part` itself,
   * unless this call has queued another part ahead of it.
   */
  freeDescendants(shard: Shard, part: number, partsMax: number): number;
  /** Returns the size of the parts. Safe without a lock. */
  partBytes(shard: Shard, ref: number): number;
  /**
   * Returns whether the value refers to `part`. `at` is the part's current location, which differs
   * from `part` while compaction is moving it.
   */
  ownsPart(shard: Shard, ref: number, part: number, at: number): boolean;
  /** Updates the value's reference to a part that has moved from `from` to `to`. */
  relinkPart(shard: Shard, ref: number, from: number, to: number): void;
  /** Returns a lower bound of the elements' expiry times in Unix ms, or 0. Safe without a lock. */
  earliestElementMs(shard: Shard, ref: number): number;
  /**
   * Deletes expired elements for about 100 µs, and returns how many. `hash` is the key's hash. If
   * more remain, `earliestElementMs()` still returns a time in the past.
   */
  sweepElements(shard: Shard, ref: number, hash: number, nowMs: number, isKept?: FieldTest): number;
  /** Returns whether no element is left, so that the key must be deleted. */
  isEmpty(shard: Shard, ref: number): boolean;
}

/** A value without parts or expiring elements. */
const PLAIN: ValueType = {
  dropParts: () => {},
  freeDescendants: () => 0,
  partBytes: () => 0,
  ownsPart: () => false,
  relinkPart: () => {},
  earliestElementMs: () => 0,
  sweepElements: () => 0,
  isEmpty: () => false,
};

/** Only a long string has parts. Its record refers to the first one. */
const STRING: ValueType = {
  ...PLAIN,
  dropParts: (shard, ref) => dropLong(shard, longPartOf(shard, ref)),
  partBytes: (shard, ref) => longBytes(valueBytesOf(shard, ref)),
  ownsPart: (shard, ref, part) => part === longPartOf(shard, ref),
  relinkPart: (shard, ref, _from, to) => {
    shard.i32[valueStartOf(shard, ref) >>> 2] = to;
  },
};

const HASH: ValueType = {
  dropParts: hashParts.dropParts,
  freeDescendants: hashParts.freeDescendants,
  partBytes: hashParts.partBytes,
  ownsPart: hashParts.ownsPart,
  relinkPart: hashParts.relinkPart,
  earliestElementMs: fields.earliestFieldMs,
  sweepElements: fields.sweepFields,
  isEmpty: fields.isEmpty,
};

/** The expiry time reported for a collection that WAL replay left empty, so that it is swept. */
const LONG_AGO_MS = 1;

const SORTED_SET: ValueType = {
  ...PLAIN,
  dropParts: sortedSets.dropParts,
  freeDescendants: sortedSets.freeDescendants,
  partBytes: sortedSets.partBytes,
  ownsPart: sortedSets.ownsPart,
  relinkPart: sortedSets.relinkPart,
  earliestElementMs: (shard, ref) => sortedSets.isEmpty(shard, ref) ? LONG_AGO_MS : 0,
  isEmpty: sortedSets.isEmpty,
};

const LIST: ValueType = {
  ...PLAIN,
  dropParts: lists.dropParts,
  freeDescendants: lists.freeDescendants,
  partBytes: lists.partBytes,
  ownsPart: lists.ownsPart,
  relinkPart: lists.relinkPart,
  earliestElementMs: (shard, ref) => lists.isEmpty(shard, ref) ? LONG_AGO_MS : 0,
  isEmpty: lists.isEmpty,
};

/** An empty stream is kept, because its last ID still matters. */
const STREAM: ValueType = {
  ...PLAIN,
  dropParts: streams.dropParts,
  freeDescendants: streams.freeDescendants,
  partBytes: streams.partBytes,
  ownsPart: streams.ownsPart,
  relinkPart: streams.relinkPart,
};

/**
 * One row for each value of the 4-bit type field, because a lock-free reader may see any of them.
 */
export const VALUE_TYPES: ValueType[] = Array.from({ length: L.TYPE_MASK + 1 }, () => PLAIN);
VALUE_TYPES[L.TYPE_STRING] = STRING;
VALUE_TYPES[L.TYPE_JSON] = STRING;
VALUE_TYPES[L.TYPE_HASH] = HASH;
VALUE_TYPES[L.TYPE_SORTED_SET] = SORTED_SET;
// A set is a hash whose fields have no values.
VALUE_TYPES[L.TYPE_SET] = HASH;
VALUE_TYPES[L.TYPE_LIST] = LIST;
VALUE_TYPES[L.TYPE_STREAM] = STREAM;

export function valueTypeOf(shard: Shard, ref: number): ValueType {
  return VALUE_TYPES[shard.i32[ref * 2] & L.TYPE_MASK];
}
