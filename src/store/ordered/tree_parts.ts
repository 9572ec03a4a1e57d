// Memory management of an ordered tree: measuring, freeing, relinking and copying its parts.
//
// The tree's header is in the value's record:
//
//   word 0       the root: a node, the only leaf, or 0 if the tree is empty
//   word 1       number of levels above the leaves
//   word 2       number of elements
//   word 3       size of all parts, in 8-byte units
//   words 4, 5   the first element's key (float64)
//
// Each part uses its next link (see `part.ts`) to refer to its parent, or 0 in the root. A moved
// part can thus be relinked without knowing the format of the leaves. A value may have two trees,
// so a leaf of tree n has the part number 2n, and a node 2n + 1. The caller holds the shard's write
// lock unless stated otherwise.
import {
  allocateDataPart,
  allocatePart,
  freePart,
  nextPart,
  partNumber,
  partUnits,
  partWords,
  setNextPart,
} from "../memory/part.ts";
import type { Shard } from "../shard.ts";
import * as N from "./node.ts";

export const TREE_WORDS = 6;
export const ROOT = 0;
export const HEIGHT = 1;
export const COUNT = 2;
export const UNITS = 3;
export const FIRST_KEY = 4;
/**
 * The greatest height of a tree. It is also the mask with which a lock-free reader clamps a torn
 * height.
 */
export const HEIGHT_MAX = 7;

/** Returns a part's parent node, or 0 for the root. */
export const parentOf = nextPart;
export const setParent = setNextPart;

/** Returns which of the value's trees a part belongs to. */
export function treeNumber(shard: Shard, part: number): number {
  return partNumber(shard, part) >> 1;
}

export function isNode(shard: Shard, part: number): boolean {
  return (partNumber(shard, part) & 1) !== 0;
}

/** Initializes the header of an empty tree. */
export function clearTree(shard: Shard, header: number): void {
  shard.i32.fill(0, header, header + TREE_WORDS);
}

/** Returns the size of all parts. Safe without a lock. */
export function treeBytes(shard: Shard, header: number): number {
  return shard.i32[header + UNITS] * 8;
}

/** Returns the size of the subtree at `part`, which has `height` levels above its leaves. */
export function unitsBelow(shard: Shard, part: number, height: number): number {
  let units = partUnits(shard, part);
  if (height === 0) return units;
  const count = N.childCount(shard, part);
  for (let index = 0, word = N.childWord(shard, part, 0); index < count; index++, word += 4) {
    units += unitsBelow(shard, N.partAt(shard, word), height - 1);
  }
  return units;
}

/** Frees all parts, calling `dropLeaf` first for each leaf. Does not reset the header. */
export function dropTree(
  shard: Shard,
  header: number,
  dropLeaf: ((shard: Shard, leaf: number) => void) | null = null,
): void {
  const root = shard.i32[header + ROOT];
  if (root !== 0) dropSubtree(shard, root, shard.i32[header + HEIGHT], dropLeaf);
}

function dropSubtree(
  shard: Shard,
  part: number,
  height: number,
  dropLeaf: ((shard: Shard, leaf: number) => void) | null,
): void {
  if (height > 0) {
    const count = N.childCount(shard, part);
    for (let index = 0, word = N.childWord(shard, part, 0); index < count; index++, word += 4) {
      dropSubtree(shard, N.partAt(shard, word), height - 1, dropLeaf);
    }
  } else if (dropLeaf !== null) dropLeaf(shard, part);
  freePart(shard, part);
}

/**
 * Returns whether the tree refers to `part`. `at` is the part's current location, which differs
 * from `part` while it is being moved.
 */
export function ownsPart(shard: Shard, header: number, part: number, at: number): boolean {
  let ancestor = part;
  for (let parent = parentOf(shard, at); parent !== 0; parent = parentOf(shard, parent)) {
    if (ancestor === part && N.indexOfChild(shard, parent, part) < 0) return false;
    ancestor = parent;
  }
  return shard.i32[header + ROOT] === ancestor;
}

/** Updates the references to a part that has moved from `from` to `to`. */
export function relinkPart(shard: Shard, header: number, from: number, to: number): void {
  const parent = parentOf(shard, to);
  if (parent === 0) shard.i32[header + ROOT] = to;
  else {
    const index = N.indexOfChild(shard, parent, from);
    N.setPartAt(shard, N.childWord(shard, parent, index), to);
  }
  if (isNode(shard, to)) adoptChildren(shard, to, 0);
}

/** Sets the parent of a node's children, starting at `index`. */
export function adoptChildren(shard: Shard, node: number, index: number): void {
  const count = N.childCount(shard, node);
  for (let word = N.childWord(shard, node, index); index < count; index++, word += 4) {
    setParent(shard, N.partAt(shard, word), node);
  }
}

/**
 * Copies a leaf into a part that is at least as large. Returns false if there is no memory for its
 * outside values; the copy then has none.
 */
export type CopyLeaf = (from: Shard, leaf: number, to: Shard, created: number) => boolean;

/**
 * Copies a tree to the header `toHeader` of another key's record. Returns false if out of memory,
 * leaving a valid partial tree for the caller to free.
 */
export function copyTree(
  from: Shard,
  header: number,
  to: Shard,
  toHeader: number,
  ownerHash: number,
  copyLeaf: CopyLeaf,
): boolean {
  const root = from.i32[header + ROOT], height = from.i32[header + HEIGHT];
  clearTree(to, toHeader);
  if (root === 0) return true;
  const copier = new TreeCopier(from, to, toHeader, ownerHash, copyLeaf);
  const created = copier.copy(root, height);
  to.i32[toHeader + ROOT] = created;
  to.i32[toHeader + HEIGHT] = height;
  to.i32[toHeader + COUNT] = from.i32[header + COUNT];
  N.setKeyAt(to, toHeader + FIRST_KEY, N.keyAt(from, header + FIRST_KEY));
  return copier.isComplete;
}

class TreeCopier {
  isComplete = true;

  constructor(
    readonly from: Shard,
    readonly to: Shard,
    readonly toHeader: number,
    readonly ownerHash: number,
    readonly copyLeaf: CopyLeaf,
  ) {}

  /** Copies a subtree and returns its root, or 0 if even that could not be allocated. */
  copy(part: number, height: number): number {
    const { from, to } = this, words = partWords(from, part);
    const allocate = height === 0 ? allocateDataPart : allocatePart;
    const created = allocate(to, this.ownerHash, partNumber(from, part), words, words);
    if (created === 0) {
      this.isComplete = false;
      return 0;
    }
    to.i32[this.toHeader + UNITS] += partUnits(to, created);
    if (height === 0) {
      if (!this.copyLeaf(from, part, to, created)) this.isComplete = false;
      return created;
    }
    N.clearNode(to, created);
    const count = N.childCount(from, part);
    for (let index = 0; index < count && this.isComplete; index++) {
      const word = N.childWord(from, part, index);
      const child = this.copy(N.partAt(from, word), height - 1);
      if (child === 0) break;
      N.insertChild(to, created, index, N.keyAt(from, word), N.elementsAt(from, word), child);
      setParent(to, child, created);
    }
    return created;
  }
}
