// The `ValueType` functions for a stream's memory outside its record: its tree's leaves and nodes.
//
// The record holds the tree's header and the stream's metadata (see `stream.ts`). The caller holds
// the shard's write lock unless stated otherwise.
import * as L from "../layout.ts";
import * as T from "../ordered/tree_parts.ts";
import { freeNodeDescendants, freeOrQueueTree } from "../ordered/tree_lazy_free.ts";
import { copyPayload, partWords, payloadBank, payloadBase } from "../memory/part.ts";
import { valueStartOf } from "../record.ts";
import type { Shard, ShardBank } from "../shard.ts";
import { RowSegment } from "./row_segment.ts";

const segment = new RowSegment();
const copied = new RowSegment();

/** Returns the word index of a record's value. */
export function headerOf(shard: Shard, ref: number): number {
  return valueStartOf(shard, ref) >>> 2;
}

/** Opens a leaf as a segment, and returns its bank. Safe without a lock. */
export function openLeaf(into: RowSegment, shard: Shard, leaf: number): ShardBank {
  const bank = payloadBank(shard, leaf);
  into.open(bank.i32, payloadBase(shard, leaf), partWords(shard, leaf));
  return bank;
}

export function dropParts(shard: Shard, ref: number): void {
  freeOrQueueTree(shard, L.TYPE_STREAM, headerOf(shard, ref), 0);
}

/** Frees about `partsMax` descendants of a node that is queued for lazy freeing. */
export function freeDescendants(shard: Shard, node: number, partsMax: number): number {
  return freeNodeDescendants(shard, L.TYPE_STREAM, node, partsMax);
}

/** Returns the stream's memory outside its record. Safe without a lock. */
export function partBytes(shard: Shard, ref: number): number {
  return T.treeBytes(shard, headerOf(shard, ref));
}

export function ownsPart(shard: Shard, ref: number, part: number, at: number): boolean {
  return T.ownsPart(shard, headerOf(shard, ref), part, at);
}

export function relinkPart(shard: Shard, ref: number, from: number, to: number): void {
  T.relinkPart(shard, headerOf(shard, ref), from, to);
}

export function copyLeaf(shard: Shard, leaf: number, target: Shard, created: number): boolean {
  if (copyPayload(shard, leaf, target, created)) return true;
  openLeaf(segment, shard, leaf);
  openLeaf(copied, target, created);
  copied.copyFrom(segment, 0, segment.count);
  return true;
}
