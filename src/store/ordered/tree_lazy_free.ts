// Lazy freeing of a deleted value's tree; see `lazy_free.ts`. The caller holds the write lock.
import { freePart, partBase } from "../memory/part.ts";
import { freePartLazily } from "../memory/lazy_free.ts";
import type { Shard } from "../shard.ts";
import * as N from "./node.ts";
import { dropTree, HEIGHT, isNode, ROOT, UNITS } from "./tree_parts.ts";

/** A tree up to this size, a few hundred parts, is freed immediately. */
const SYNC_FREE_UNITS_MAX = 16_384;
/** Shifting a size in 8-byte units right by this gives the number of 8 KiB parts that it fills. */
const UNITS_PER_PART_SHIFT = 10;

/** Frees a leaf's outside values, and returns their size in 8-byte units. */
type DropLeaf = (shard: Shard, leaf: number) => number;

/** Frees a tree, or queues it for lazy freeing if it is large with its `outsideUnits` included. */
export function freeOrQueueTree(
  shard: Shard,
  type: number,
  header: number,
  outsideUnits: number,
  dropLeaf: DropLeaf | null = null,
): void {
  const { i32 } = shard, isSmall = i32[header + UNITS] + outsideUnits <= SYNC_FREE_UNITS_MAX;
  if (isSmall || i32[header + HEIGHT] === 0) dropTree(shard, header, dropLeaf);
  else freePartLazily(shard, type, i32[header + ROOT]);
}

/**
 * Frees about `partsMax` descendants of a queued node, and returns how many. A lower result means
 * that none is left, or that a child node was queued ahead of this one.
 */
export function freeNodeDescendants(
  shard: Shard,
  type: number,
  node: number,
  partsMax: number,
  dropLeaf: DropLeaf | null = null,
): number {
  let freed = 0;
  for (let count = N.childCount(shard, node); count > 0 && freed < partsMax; freed++) {
    const child = N.partAt(shard, N.childWord(shard, node, --count));
    shard.i32[partBase(shard, node)] = count;
    if (isNode(shard, child)) {
      freePartLazily(shard, type, child);
      return freed;
    }
    if (dropLeaf !== null) freed += dropLeaf(shard, child) >>> UNITS_PER_PART_SHIFT;
    freePart(shard, child);
  }
  return freed;
}
