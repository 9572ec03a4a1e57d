// The memory of a sorted set outside its record: the leaves and nodes of its two trees, and its
// outside members.
//
// The record of a large set holds the header of the member tree, that of the score table, and the
// 8-byte units that outside members take. An outside member's first part points back to its leaf
// through the part number. The caller holds the write lock unless stated otherwise.
import { TYPE_SORTED_SET } from "../layout.ts";
import { isValuePart } from "../memory/long_value.ts";
import { freeName, referenceOf, setReference } from "../memory/outside_name.ts";
import { isBlockLength } from "../memory/outside_value.ts";
import { partNumber, payloadBank, payloadBase, setPartNumber } from "../memory/part.ts";
import * as T from "../ordered/tree_parts.ts";
import { freeNodeDescendants, freeOrQueueTree } from "../ordered/tree_lazy_free.ts";
import { hasParts, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { countOf, stubOf } from "./segment.ts";
import { isPartReference } from "../memory/arena.ts";

/** Word offsets in a large set's record. */
export const MEMBERS = 0;
export const SCORES = T.TREE_WORDS;
export const OUTSIDE_UNITS = 2 * T.TREE_WORDS;
export const LARGE_WORDS = OUTSIDE_UNITS + 1;

/** Returns the word index of a record's value. */
export function headerOf(shard: Shard, ref: number): number {
  return valueStartOf(shard, ref) >>> 2;
}

export function clearLarge(shard: Shard, ref: number): void {
  T.clearTree(shard, headerOf(shard, ref) + MEMBERS);
  T.clearTree(shard, headerOf(shard, ref) + SCORES);
  shard.i32[headerOf(shard, ref) + OUTSIDE_UNITS] = 0;
}

/** Returns whether the set has no members. Safe without a lock. */
export function isEmpty(shard: Shard, ref: number): boolean {
  const header = headerOf(shard, ref);
  return hasParts(shard, ref)
    ? shard.i32[header + MEMBERS + T.COUNT] === 0
    : countOf(shard.i32, header) === 0;
}

/** Frees everything outside the record, or queues it for lazy freeing. */
export function dropParts(shard: Shard, ref: number): void {
  if (!hasParts(shard, ref)) return;
  const header = headerOf(shard, ref), outsideUnits = shard.i32[header + OUTSIDE_UNITS];
  freeOrQueueTree(shard, TYPE_SORTED_SET, header + MEMBERS, outsideUnits, dropLeaf);
  freeOrQueueTree(shard, TYPE_SORTED_SET, header + SCORES, 0);
}

/**
 * Returns the word index of the stub (the placeholder of an outside member) in a part of either
 * tree, or 0 if the part has none.
 */
function stubIn(shard: Shard, part: number): number {
  const isMemberLeaf = T.treeNumber(shard, part) === 0 && !T.isNode(shard, part);
  return isMemberLeaf ? stubOf(payloadBank(shard, part).i32, payloadBase(shard, part)) : 0;
}

/** Frees a leaf's outside member and returns the units it took. */
function dropLeaf(shard: Shard, leaf: number): number {
  const stub = stubIn(shard, leaf);
  return stub === 0 ? 0 : freeName(payloadBank(shard, leaf), stub);
}

/** Returns the first part of a leaf's outside member, or 0 if there is none or it is a block. */
function chainOf(shard: Shard, leaf: number): number {
  const { i32 } = payloadBank(shard, leaf), stub = stubIn(shard, leaf);
  return stub === 0 || isBlockLength(i32[stub]) ? 0 : referenceOf(i32, stub);
}

/** Points the outside member of a new or moved leaf back to that leaf. */
export function adoptOutside(shard: Shard, leaf: number): void {
  const first = chainOf(shard, leaf);
  if (first !== 0) setPartNumber(shard, first, leaf);
}

/** Frees about `partsMax` descendants of a node that is queued for lazy freeing. */
export function freeDescendants(shard: Shard, node: number, partsMax: number): number {
  return freeNodeDescendants(shard, TYPE_SORTED_SET, node, partsMax, dropLeaf);
}

/** Returns the set's memory outside its record. Safe without a lock. */
export function partBytes(shard: Shard, ref: number): number {
  if (!hasParts(shard, ref)) return 0;
  const header = headerOf(shard, ref);
  return T.treeBytes(shard, header + MEMBERS) + T.treeBytes(shard, header + SCORES) +
    shard.i32[header + OUTSIDE_UNITS] * 8;
}

/** Returns the header of the tree that the part at `at` belongs to. */
function treeHeaderOf(shard: Shard, ref: number, at: number): number {
  return headerOf(shard, ref) + (T.treeNumber(shard, at) === 0 ? MEMBERS : SCORES);
}

export function ownsPart(shard: Shard, ref: number, part: number, at: number): boolean {
  if (!hasParts(shard, ref)) return false;
  if (!isValuePart(shard, at)) return T.ownsPart(shard, treeHeaderOf(shard, ref, at), part, at);
  // The part may belong to another key, whose type numbers its parts differently.
  const leaf = partNumber(shard, at);
  return isPartReference(shard, leaf) &&
    T.ownsPart(shard, headerOf(shard, ref) + MEMBERS, leaf, leaf) && chainOf(shard, leaf) === part;
}

export function relinkPart(shard: Shard, ref: number, from: number, to: number): void {
  if (isValuePart(shard, to)) {
    const leaf = partNumber(shard, to);
    return setReference(payloadBank(shard, leaf).i32, stubIn(shard, leaf), to);
  }
  T.relinkPart(shard, treeHeaderOf(shard, ref, to), from, to);
  adoptOutside(shard, to);
}
