// A list's memory outside its record: the leaves and nodes of its tree, and its outside elements.
//
// A large list's record holds the tree's header and the size of its outside elements in 8-byte
// units. Only leaves have outside elements. One that is not a block stores the reference to its
// leaf in the `number` field of its first part (see `part.ts`). The caller holds the write lock
// unless stated otherwise.
import { copyPieces } from "../../bytes/piecewise_bytes.ts";
import {
  allocateValue,
  freeValue,
  isBlockLength,
  valueOf,
  valueUnits,
} from "../memory/outside_value.ts";
import * as L from "../layout.ts";
import { isValuePart } from "../memory/long_value.ts";
import * as T from "../ordered/tree_parts.ts";
import { freeNodeDescendants, freeOrQueueTree } from "../ordered/tree_lazy_free.ts";
import {
  copyPayload,
  ownerHashOf,
  partNumber,
  partWords,
  payloadBank,
  payloadBase,
  setPartNumber,
} from "../memory/part.ts";
import { hasParts, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { ListSegment } from "./segment.ts";
import { isPartReference } from "../memory/arena.ts";

/** The word offset, in a large list's record, of the total size of its outside elements. */
export const OUTSIDE_UNITS = T.TREE_WORDS;
/** The length of a large list's value in its record, in words. */
export const LARGE_WORDS = T.TREE_WORDS + 1;
/** What a leaf stores for an outside element: its length and its reference. */
export const OUTSIDE_BYTES = 8;
const REFERENCE_AT = 4;

const segment = new ListSegment();
const copyTarget = new ListSegment();

/** Returns the word index of a record's value. */
export function headerOf(shard: Shard, ref: number): number {
  return valueStartOf(shard, ref) >>> 2;
}

export function clearLarge(shard: Shard, ref: number): void {
  const header = headerOf(shard, ref);
  T.clearTree(shard, header);
  shard.i32[header + OUTSIDE_UNITS] = 0;
}

/** Opens a leaf as a segment. Safe without a lock. */
export function openLeaf(into: ListSegment, shard: Shard, leaf: number): void {
  into.open(payloadBank(shard, leaf), payloadBase(shard, leaf) * 4, partWords(shard, leaf) * 4);
}

// ---- outside elements ---------------------------------------------------------------------------

export function lengthAt(leafSegment: ListSegment, index: number): number {
  return leafSegment.view.getInt32(leafSegment.startOf(index), true) & 0x7fffffff;
}

export function referenceAt(leafSegment: ListSegment, index: number): number {
  return leafSegment.view.getInt32(leafSegment.startOf(index) + REFERENCE_AT, true);
}

/** Writes the length and reference of an outside element at byte offset `at` of a leaf. */
export function refer(
  leafSegment: ListSegment,
  at: number,
  lengthBytes: number,
  value: number,
): void {
  leafSegment.view.setInt32(at, lengthBytes, true);
  leafSegment.view.setInt32(at + REFERENCE_AT, value, true);
}

/**
 * Frees the outside elements in `[from, end)`, before their removal. Returns their 8-byte units.
 */
export function freeOutside(
  shard: Shard,
  leafSegment: ListSegment,
  from: number,
  end: number,
): number {
  let units = 0;
  if (!leafSegment.hasOutside) return 0;
  for (let index = from; index < end; index++) {
    if (!leafSegment.isOutside(index)) continue;
    const lengthBytes = lengthAt(leafSegment, index);
    freeValue(shard, lengthBytes, referenceAt(leafSegment, index));
    units += valueUnits(lengthBytes);
  }
  return units;
}

/** Points an outside element, which must not be a block, back to its leaf. */
export function adoptValue(shard: Shard, leaf: number, value: number): void {
  setPartNumber(shard, value, leaf);
}

/** Points the outside elements of a new or moved leaf back to that leaf. */
export function adoptOutside(shard: Shard, leaf: number): void {
  openLeaf(segment, shard, leaf);
  if (!segment.hasOutside) return;
  for (let index = 0; index < segment.count; index++) {
    if (!segment.isOutside(index) || isBlockLength(lengthAt(segment, index))) continue;
    adoptValue(shard, leaf, referenceAt(segment, index));
  }
}

/** Returns the byte offset of a leaf's reference to the outside element `value`, or −1. */
function referenceOffsetOf(shard: Shard, leaf: number, value: number): number {
  openLeaf(segment, shard, leaf);
  for (let index = 0; index < segment.count; index++) {
    if (!segment.isOutside(index) || referenceAt(segment, index) !== value) continue;
    if (!isBlockLength(lengthAt(segment, index))) return segment.startOf(index) + REFERENCE_AT;
  }
  return -1;
}

// ---- `ValueType` functions ----------------------------------------------------------------------

/** Frees everything outside the record, or queues it for lazy freeing. */
export function dropParts(shard: Shard, ref: number): void {
  if (!hasParts(shard, ref)) return;
  const header = headerOf(shard, ref), outsideUnits = shard.i32[header + OUTSIDE_UNITS];
  freeOrQueueTree(shard, L.TYPE_LIST, header, outsideUnits, outsideUnits !== 0 ? dropLeaf : null);
}

/** Frees about `partsMax` descendants of a node that is queued for lazy freeing. */
export function freeDescendants(shard: Shard, node: number, partsMax: number): number {
  return freeNodeDescendants(shard, L.TYPE_LIST, node, partsMax, dropLeaf);
}

function dropLeaf(shard: Shard, leaf: number): number {
  openLeaf(segment, shard, leaf);
  return freeOutside(shard, segment, 0, segment.count);
}

/** Returns the list's memory outside its record. Safe without a lock. */
export function partBytes(shard: Shard, ref: number): number {
  if (!hasParts(shard, ref)) return 0;
  const header = headerOf(shard, ref);
  return T.treeBytes(shard, header) + shard.i32[header + OUTSIDE_UNITS] * 8;
}

export function ownsPart(shard: Shard, ref: number, part: number, at: number): boolean {
  if (!hasParts(shard, ref)) return false;
  const header = headerOf(shard, ref);
  if (!isValuePart(shard, at)) return T.ownsPart(shard, header, part, at);
  // The part may belong to another key, whose type numbers parts differently.
  const leaf = partNumber(shard, at);
  return isPartReference(shard, leaf) && !T.isNode(shard, leaf) &&
    T.ownsPart(shard, header, leaf, leaf) &&
    referenceOffsetOf(shard, leaf, part) >= 0;
}

export function relinkPart(shard: Shard, ref: number, from: number, to: number): void {
  if (isValuePart(shard, to)) {
    const leaf = partNumber(shard, to);
    payloadBank(shard, leaf).view.setInt32(referenceOffsetOf(shard, leaf, from), to, true);
    return;
  }
  T.relinkPart(shard, headerOf(shard, ref), from, to);
  if (!T.isNode(shard, to)) adoptOutside(shard, to);
}

/** Returns whether the list is empty, which only WAL replay can cause. */
export function isEmpty(shard: Shard, ref: number): boolean {
  const header = headerOf(shard, ref);
  return (hasParts(shard, ref) ? shard.i32[header + T.COUNT] : shard.i32[header] & 0xffff) === 0;
}

// ---- copying ------------------------------------------------------------------------------------

/** Copies a leaf and its outside elements to the part `created`. Returns false if out of memory. */
export function copyLeaf(shard: Shard, leaf: number, target: Shard, created: number): boolean {
  openLeaf(segment, shard, leaf);
  const isCopied = copyPayload(shard, leaf, target, created);
  openLeaf(copyTarget, target, created);
  if (!isCopied) copyTarget.copyFrom(segment, 0, segment.count, segment.isNumbered);
  if (!segment.hasOutside) return true;
  for (let index = 0; index < segment.count; index++) {
    if (!segment.isOutside(index)) continue;
    const lengthBytes = lengthAt(segment, index);
    const value = allocateValue(target, ownerHashOf(target, created), created, lengthBytes);
    if (value === 0) {
      freeOutside(target, copyTarget, 0, index);
      copyTarget.clear(false);
      return false;
    }
    const from = valueOf(shard, lengthBytes, referenceAt(segment, index));
    copyPieces(from, valueOf(target, lengthBytes, value), lengthBytes);
    refer(copyTarget, copyTarget.startOf(index), lengthBytes, value);
  }
  return true;
}
