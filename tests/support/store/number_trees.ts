// A test-only value type: ordered numbers in a tree with tiny leaves, so that it splits often.
//
// An element is two words, a key and an ID that breaks ties. A leaf starts with its element count.
import { fail } from "node:assert/strict";
import * as L from "../../../src/store/layout.ts";
import { AFTER, BEFORE, OrderedTree, type TieBreaker } from "../../../src/store/ordered/tree.ts";
import * as T from "../../../src/store/ordered/tree_parts.ts";
import { partBase } from "../../../src/store/memory/part.ts";
import { entries, type KeyRange, record, type Shard } from "../../../src/store/store.ts";
import { VALUE_TYPES } from "../../../src/store/value_types.ts";
import type { StoreAccess } from "./store_access.ts";
import { VALUE_CHECKS } from "./store_invariants.ts";
import { checkTree } from "./tree_invariants.ts";

export const TYPE_NUMBERS = 15;
/** A leaf's capacity, and the count at which it is merged with its neighbour. */
const LEAF_MAX = 12, LEAF_FEW = 4;
const LEAF_WORDS = 1 + LEAF_MAX * 2;

export type Numbered = readonly [key: number, id: number];

const headOf = (shard: Shard, ref: number) => record.valueStartOf(shard, ref) >>> 2;

/** Registers the type with this thread's store and with the invariant checks. */
export function knowNumbers(): void {
  VALUE_TYPES[TYPE_NUMBERS] = {
    freeDescendants: () => 0,
    dropParts: (shard, ref) => T.dropTree(shard, headOf(shard, ref)),
    partBytes: (shard, ref) => T.treeBytes(shard, headOf(shard, ref)),
    ownsPart: (shard, ref, part, at) => T.ownsPart(shard, headOf(shard, ref), part, at),
    relinkPart: (shard, ref, from, to) => T.relinkPart(shard, headOf(shard, ref), from, to),
    earliestElementMs: () => 0,
    sweepElements: () => 0,
    isEmpty: () => false,
  };
  VALUE_CHECKS.set(TYPE_NUMBERS, (_store, shard, ref, hash, _valueStart, claim) => {
    const found = checkTree(shard, headOf(shard, ref), hash, claim, (leaf) => {
      const base = partBase(shard, leaf), i32 = shard.i32;
      return { elements: i32[base], firstKey: i32[base + 1] };
    });
    return { fields: found, words: 0, earliestMs: 0 };
  });
}

export class NumberTrees implements TieBreaker {
  readonly tree = new OrderedTree(0);
  #id = 0;

  constructor(readonly access: StoreAccess) {}

  /**
   * Opens a key's tree. Returns false if there is none. The caller locks, or validates its reads.
   */
  open(key: KeyRange): boolean {
    const shard = this.access.shardOf(key), ref = entries.findKey(shard, key);
    if (ref === 0) return false;
    this.tree.open(shard, headOf(shard, ref), key.hash);
    return true;
  }

  isReached(leaf: number): boolean {
    const { i32 } = this.tree.shard;
    return i32[partBase(this.tree.shard, leaf) + 2] <= this.#id;
  }

  /** Where an element is, or would be, in the leaf that `seek()` went to. */
  #placeOf(key: number, id: number): number {
    const { shard, leaf } = this.tree, i32 = shard.i32, base = partBase(shard, leaf);
    let at = 0;
    while (at < i32[base] && this.#isBelow(i32, base + 1 + at * 2, key, id)) at++;
    return at;
  }

  #isBelow(i32: Int32Array, word: number, key: number, id: number): boolean {
    return i32[word] < key || (i32[word] === key && i32[word + 1] < id);
  }

  #seek(key: number, id: number): boolean {
    this.#id = id;
    return this.tree.seek(key, this);
  }

  /** Adds a new element, creating the tree if necessary. Returns false if out of memory. */
  add(key: KeyRange, [number, id]: Numbered): boolean {
    const { store } = this.access, shard = this.access.shardOf(key);
    store.lockWrite(shard);
    const isAdded = (this.open(key) || this.#make(key)) && this.#add(number, id);
    store.unlockWrite(shard);
    return isAdded;
  }

  #make(key: KeyRange): boolean {
    const shard = this.access.shardOf(key), kind = TYPE_NUMBERS | L.FLAG_PARTS;
    const made = entries.prepareRecord(shard, key, kind, T.TREE_WORDS * 4, 0);
    if (made === 0) return false;
    T.clearTree(shard, headOf(shard, made));
    entries.linkPrepared(shard, key, made, null, 0);
    return this.open(key);
  }

  #add(number: number, id: number): boolean {
    const { tree } = this, { shard } = tree, i32 = shard.i32;
    if (!this.#seek(number, id)) {
      const made = tree.allocateLeaf(LEAF_WORDS, LEAF_WORDS);
      if (made === 0) return false;
      i32.set([1, number, id], partBase(shard, made));
      return tree.addLeaf(made, number, 1);
    }
    let base = partBase(shard, tree.leaf), at = this.#placeOf(number, id);
    if (i32[base] === LEAF_MAX) {
      const made = tree.allocateLeaf(LEAF_WORDS, LEAF_WORDS), half = LEAF_MAX / 2;
      if (made === 0) return false;
      const to = partBase(shard, made), key = i32[base + 1 + half * 2], left = tree.leaf;
      i32.copyWithin(to + 1, base + 1 + half * 2, base + 1 + LEAF_MAX * 2);
      i32[to] = half;
      if (!tree.addLeaf(made, key, 0)) {
        tree.discardLeaf(made);
        return false;
      }
      tree.changeCount(half);
      tree.previous();
      assertSame(tree.leaf, left);
      tree.changeCount(-half);
      i32[base] = half;
      if (at > half) {
        tree.next();
        base = to;
        at -= half;
      }
    }
    i32.copyWithin(base + 3 + at * 2, base + 1 + at * 2, base + 1 + i32[base] * 2);
    i32[base + 1 + at * 2] = number;
    i32[base + 2 + at * 2] = id;
    i32[base]++;
    tree.changeCount(1);
    if (at === 0) tree.changeKey(number);
    return true;
  }

  /** Removes an element. Returns false if it is missing. An empty tree remains. */
  remove(key: KeyRange, [number, id]: Numbered): boolean {
    const { store } = this.access, shard = this.access.shardOf(key);
    store.lockWrite(shard);
    const isRemoved = this.open(key) && this.#seek(number, id) && this.#remove(number, id);
    store.unlockWrite(shard);
    return isRemoved;
  }

  #remove(number: number, id: number): boolean {
    const { tree } = this, { shard } = tree, i32 = shard.i32;
    let base = partBase(shard, tree.leaf);
    const at = this.#placeOf(number, id), word = base + 1 + at * 2;
    if (at === i32[base] || i32[word] !== number || i32[word + 1] !== id) return false;
    if (i32[base] === 1) {
      tree.removeLeaf();
      return true;
    }
    i32.copyWithin(word, word + 2, base + 1 + i32[base] * 2);
    i32[base]--;
    tree.changeCount(-1);
    if (at === 0) tree.changeKey(i32[base + 1]);
    if (i32[base] > LEAF_FEW || (tree.neighbour === 0 && !tree.toLeftNeighbour())) return true;
    base = partBase(shard, tree.leaf);
    const next = partBase(shard, tree.neighbour), sum = i32[base] + i32[next];
    if (sum > LEAF_MAX) return true;
    i32.copyWithin(base + 1 + i32[base] * 2, next + 1, next + 1 + i32[next] * 2);
    i32[base] = sum;
    tree.mergeNeighbour();
    return true;
  }

  /** All elements in order; under a lock. */
  list(key: KeyRange, isBackwards = false): Numbered[] {
    const found: Numbered[] = [], { tree } = this;
    if (!this.open(key) || !tree.seekEnd(isBackwards)) return found;
    do {
      const leaf = this.#leafElements();
      found.push(...isBackwards ? leaf.reverse() : leaf);
    } while (isBackwards ? tree.previous() : tree.next());
    return found;
  }

  #leafElements(): Numbered[] {
    const { shard, leaf } = this.tree, i32 = shard.i32, base = partBase(shard, leaf);
    return Array.from(
      { length: i32[base] },
      (_, i) => [i32[base + 1 + i * 2], i32[base + 2 + i * 2]],
    );
  }

  /** The element at a position of the open tree, without lock too. */
  at(index: number): Numbered {
    const { tree } = this, { shard } = tree, at = tree.seekIndex(index);
    const word = partBase(shard, tree.leaf) + 1 + (at & 15) * 2;
    return [shard.i32[word], shard.i32[word + 1]];
  }

  /** Returns the element's rank in the open tree, or -1 if that is empty. Works without a lock. */
  rank(number: number, id: number): number {
    if (!this.#seek(number, id)) return -1;
    return this.tree.before + Math.min(this.#placeOf(number, id), LEAF_MAX);
  }

  /** How many have a key below `number`, or at most it. */
  countTo(number: number, isWithin: boolean): number {
    if (!this.tree.seek(number, isWithin ? AFTER : BEFORE)) return 0;
    return this.tree.before + this.#placeOf(number, isWithin ? Infinity : -Infinity);
  }
}

function assertSame(found: number, expected: number): void {
  if (found !== expected) fail(`at leaf ${found}, not ${expected}`);
}
