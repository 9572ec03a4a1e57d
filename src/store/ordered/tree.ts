// A cursor over a counted B+ tree, which finds a leaf by key or by rank. Lists, sorted sets and
// streams are built on it.
//
// An inner node stores each child's first key, element count and part, and never a copy of an
// element. The value's type defines the format of the leaves; the tree knows only their element
// counts. A thread reuses one object for all trees of a kind.
//
// Reading needs no lock: torn words are clamped to the view, and the caller validates the seqlock.
// Every loop here is bounded even then, but iterating with `next()` may take very long, so the
// caller must bound it or take the lock. Changes require the write lock. If memory runs out, they
// return false and the tree keeps the same leaves.
import { allocateDataPart, allocatePart, freePart, partUnits } from "../memory/part.ts";
import { freePartLazily } from "../memory/lazy_free.ts";
import type { Shard } from "../shard.ts";
import * as N from "./node.ts";
import * as T from "./tree_parts.ts";

/** A node with fewer children is merged with a sibling, if the result is at most half full. */
const CHILDREN_MIN = N.CHILDREN_MAX >>> 3;
const MERGED_CHILDREN_MAX = N.CHILDREN_MAX >>> 1;

/** The tie-breaker for leaves that start with the key being sought. */
export interface TieBreaker {
  /** Returns whether the first element of `leaf` sorts at or before the target. */
  isReached(leaf: number): boolean;
}

/** Makes `seek()` find the position before all elements with the key. */
export const BEFORE: TieBreaker = { isReached: () => false };
/** Makes `seek()` find the position after all elements with the key. */
export const AFTER: TieBreaker = { isReached: () => true };

export class OrderedTree {
  shard!: Shard;
  /** The current leaf, or 0 for none. */
  leaf = 0;
  /** The word index of the tree's header. */
  #header = 0;
  #ownerHash = 0;
  #height = 0;
  /** The path to the current leaf: the node and child index at each level, lowest level first. */
  readonly #nodes = new Int32Array(T.HEIGHT_MAX + 1);
  readonly #indexes = new Int32Array(T.HEIGHT_MAX + 1);

  /** `number` identifies this tree among the trees of one value. A sorted set has two. */
  constructor(readonly number: number) {}

  /**
   * Opens the tree whose header is at word `header`. Only writes need `ownerHash`, the key's hash.
   */
  open(shard: Shard, header: number, ownerHash: number): void {
    this.shard = shard;
    this.#header = header;
    this.#ownerHash = ownerHash;
    this.#height = shard.i32[header + T.HEIGHT] & T.HEIGHT_MAX;
    this.leaf = 0;
  }

  /** The number of elements in all leaves. */
  get count(): number {
    return this.shard.i32[this.#header + T.COUNT];
  }

  // ---- seeking ----------------------------------------------------------------------------------

  /**
   * Moves to the leaf where `key` belongs: the last one that starts at or before it. `ties` decides
   * among leaves that start with the same key. Returns false if the tree is empty.
   *
   * Successive keys are often close, so the child indexes in `hints` are tried first, and updated.
   * They are verified, so they may come from another tree.
   */
  seek(key: number, ties: TieBreaker, hints: Int32Array = this.#indexes): boolean {
    const { shard } = this, isBelow = ties === BEFORE;
    let part = this.#root();
    for (let level = this.#height - 1; level >= 0; level--) {
      let index = hints[level];
      if (isBelow || !N.coversKey(shard, part, index, key)) {
        index = N.lastChildAtMost(shard, part, key, isBelow);
        hints[level] = Math.max(0, index);
      }
      if (index >= 0 && !isBelow && ties !== AFTER) {
        if (N.keyAt(shard, N.childWord(shard, part, index)) === key) {
          index = this.#breakTie(part, key, index, level, ties);
        }
      }
      part = this.#enter(level, part, index < 0 ? 0 : index);
    }
    this.leaf = part;
    return part !== 0;
  }

  /** Like `seek()` with AFTER, in a tree whose keys are hashes, as unsigned integers. */
  seekHash(hash: number): boolean {
    let part = this.#root();
    for (let level = this.#height - 1; level >= 0; level--) {
      part = this.#enter(level, part, N.interpolateChild(this.shard, part, hash >>> 0));
    }
    this.leaf = part;
    return part !== 0;
  }

  /** Like `seek()`, but ignores keys and uses only `ties`. Returns false if the tree is empty. */
  seekBy(ties: TieBreaker): boolean {
    let part = this.#root();
    for (let level = this.#height - 1; level >= 0; level--) {
      const last = N.childCount(this.shard, part) - 1;
      part = this.#enter(
        level,
        part,
        Math.max(0, this.#lastChildAtOrBefore(part, -1, last, level, ties)),
      );
    }
    this.leaf = part;
    return part !== 0;
  }

  /**
   * Uses `ties` to choose among the children that start with `key`, of which `last` is the last
   * one. Returns the chosen child's index. If the target sorts before all of them, that is the
   * preceding child.
   */
  #breakTie(node: number, key: number, last: number, level: number, ties: TieBreaker): number {
    if (ties.isReached(this.#firstLeaf(node, last, level))) return last;
    const { shard } = this;
    if (last === 0 || N.keyAt(shard, N.childWord(shard, node, last - 1)) !== key) return last - 1;
    const below = N.lastChildAtMost(shard, node, key, true);
    return this.#lastChildAtOrBefore(node, below, last - 1, level, ties);
  }

  /**
   * Returns the index of the last child in `(low, high]` that starts at or before the target,
   * according to `ties`. Returns `low` if there is none.
   */
  #lastChildAtOrBefore(
    node: number,
    low: number,
    high: number,
    level: number,
    ties: TieBreaker,
  ): number {
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (ties.isReached(this.#firstLeaf(node, middle, level))) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  #firstLeaf(node: number, index: number, level: number): number {
    const { shard } = this;
    let part = N.partAt(shard, N.childWord(shard, node, index));
    while (--level >= 0) part = N.partAt(shard, N.childWord(shard, part, 0));
    return part;
  }

  /**
   * Moves to the leaf of the element at `index` (below `count`), and returns its index in the leaf.
   */
  seekIndex(index: number): number {
    const { shard } = this;
    let part = this.#root();
    for (let level = this.#height - 1; level >= 0; level--) {
      const last = N.childCount(shard, part) - 1;
      let child = 0, word = N.childWord(shard, part, 0);
      for (; child + 4 <= last; child += 4, word += 16) {
        const elements = N.elementsOfFour(shard, word);
        if (index < elements) break;
        index -= elements;
      }
      for (; child < last; child++, word += 4) {
        const elements = N.elementsAt(shard, word);
        if (index < elements) break;
        index -= elements;
      }
      part = this.#enter(level, part, child);
    }
    this.leaf = part;
    return index;
  }

  /** Moves to the first or last leaf. Returns false if the tree is empty. */
  seekEnd(isLast: boolean): boolean {
    this.leaf = this.#descend(this.#root(), this.#height - 1, isLast);
    return this.leaf !== 0;
  }

  #root(): number {
    return this.shard.i32[this.#header + T.ROOT] & this.shard.unitMask;
  }

  /** Records a step in the path, and returns the child's part. */
  #enter(level: number, node: number, index: number): number {
    this.#nodes[level] = node;
    this.#indexes[level] = index;
    return N.partAt(this.shard, N.childWord(this.shard, node, index));
  }

  /** Descends from `part` to its first or last leaf. */
  #descend(part: number, level: number, isLast: boolean): number {
    for (; level >= 0; level--) {
      part = this.#enter(level, part, isLast ? Math.max(0, N.childCount(this.shard, part) - 1) : 0);
    }
    return part;
  }

  /** Moves to the next leaf. Returns false, without moving, at the last one. */
  next(): boolean {
    for (let level = 0; level < this.#height; level++) {
      const node = this.#nodes[level], index = this.#indexes[level] + 1;
      if (index >= N.childCount(this.shard, node)) continue;
      this.leaf = this.#descend(this.#enter(level, node, index), level - 1, false);
      return true;
    }
    return false;
  }

  /** Moves to the previous leaf. Returns false, without moving, at the first one. */
  previous(): boolean {
    for (let level = 0; level < this.#height; level++) {
      const index = this.#indexes[level] - 1;
      if (index < 0) continue;
      const part = this.#enter(level, this.#nodes[level], index);
      this.leaf = this.#descend(part, level - 1, true);
      return true;
    }
    return false;
  }

  // ---- counts -----------------------------------------------------------------------------------

  /** The number of elements before the current leaf. */
  get before(): number {
    const { shard } = this;
    let sum = 0;
    for (let level = 0; level < this.#height; level++) {
      const node = this.#nodes[level], index = this.#indexes[level];
      const count = N.childCount(shard, node);
      if (index <= count >>> 1) sum += N.elementsOf(shard, node, 0, index);
      else {
        // Fewer children follow than precede, so subtract the following ones from the total.
        const isRoot = level + 1 === this.#height;
        const all = isRoot ? this.count : N.elementsAt(shard, this.#pathWord(level + 1));
        sum += all - N.elementsOf(shard, node, index, count);
      }
    }
    return sum;
  }

  /** The number of elements in the current leaf. */
  get leafCount(): number {
    return this.#height === 0 ? this.count : N.elementsAt(this.shard, this.#pathWord(0));
  }

  /** Returns the word index of the path's child entry at a level. */
  #pathWord(level: number): number {
    return N.childWord(this.shard, this.#nodes[level], this.#indexes[level]);
  }

  // ---- writing ----------------------------------------------------------------------------------

  /** Adds `change`, which may be negative, to the current leaf's element count. */
  changeCount(change: number): void {
    const { shard } = this;
    for (let level = 0; level < this.#height; level++) {
      N.addElementsAt(shard, this.#pathWord(level), change);
    }
    shard.i32[this.#header + T.COUNT] += change;
  }

  /** Sets the current leaf's first key. */
  changeKey(key: number): void {
    this.#changeKey(0, key);
  }

  /**
   * Sets the first key of the current leaf's ancestor at `level` (0 is the leaf itself). Continues
   * upwards for as long as the changed child is the first of its parent.
   */
  #changeKey(level: number, key: number): void {
    for (; level < this.#height; level++) {
      N.setKeyAt(this.shard, this.#pathWord(level), key);
      if (this.#indexes[level] !== 0) return;
    }
    N.setKeyAt(this.shard, this.#header + T.FIRST_KEY, key);
  }

  /**
   * Allocates a leaf of about `words`, and at least `leastWords`. The caller fills it and passes it
   * to `addLeaf()`, `replaceLeaf()` or `discardLeaf()`. Returns 0 if out of memory.
   */
  allocateLeaf(words: number, leastWords: number): number {
    return allocateDataPart(this.shard, this.#ownerHash, this.number * 2, words, leastWords);
  }

  discardLeaf(created: number): void {
    freePart(this.shard, created);
  }

  /**
   * Inserts a leaf, whose first key is `key`, after or before the current one, and moves to it.
   * Returns false if out of memory; the caller then still owns the leaf. To split a leaf, first
   * subtract the moved elements with `changeCount()`.
   */
  addLeaf(created: number, key: number, elements: number, isAfter = true): boolean {
    const { shard } = this, i32 = shard.i32, header = this.#header;
    if (this.#root() === 0) {
      i32[header + T.ROOT] = created;
      T.setParent(shard, created, 0);
      this.leaf = created;
      this.changeKey(key);
    } else {
      if (!this.#ensureSpace(0)) return false;
      const node = this.#nodes[0], index = this.#indexes[0] + (isAfter ? 1 : 0);
      N.insertChild(shard, node, index, key, 0, created);
      T.setParent(shard, created, node);
      this.#indexes[0] = index;
      this.leaf = created;
      if (index === 0) this.changeKey(key);
    }
    i32[header + T.UNITS] += partUnits(shard, created);
    this.changeCount(elements);
    return true;
  }

  /** Replaces the current leaf with one that has the same elements, and frees the old one. */
  replaceLeaf(created: number): void {
    const { shard } = this, i32 = shard.i32, old = this.leaf;
    if (this.#height === 0) i32[this.#header + T.ROOT] = created;
    else N.setPartAt(shard, this.#pathWord(0), created);
    T.setParent(shard, created, T.parentOf(shard, old));
    i32[this.#header + T.UNITS] += partUnits(shard, created);
    this.leaf = created;
    this.#free(old);
  }

  /** Removes the current leaf and its elements. There is no current leaf afterwards. */
  removeLeaf(): void {
    this.changeCount(-this.leafCount);
    this.#free(this.leaf);
    this.#removeChild(0);
  }

  /**
   * Removes the largest subtree that starts at the current leaf and has at most `elementsMax`
   * elements. Returns their number, or 0 if even the leaf has more. An inner node is queued for
   * lazy freeing as a part of `type`. After a removal there is no current leaf.
   */
  removeSubtree(elementsMax: number, type: number): number {
    const { shard } = this, i32 = shard.i32, header = this.#header, height = this.#height;
    if (height === 0 || N.elementsAt(shard, this.#pathWord(0)) > elementsMax) return 0;
    let level = 0;
    while (
      level + 1 < height && this.#indexes[level] === 0 &&
      N.elementsAt(shard, this.#pathWord(level + 1)) <= elementsMax
    ) level++;
    const word = this.#pathWord(level), part = N.partAt(shard, word);
    const elements = N.elementsAt(shard, word);
    for (let above = level; above < this.#height; above++) {
      N.addElementsAt(shard, this.#pathWord(above), -elements);
    }
    i32[header + T.COUNT] -= elements;
    i32[header + T.UNITS] -= T.unitsBelow(shard, part, level);
    if (level === 0) freePart(shard, part);
    else freePartLazily(shard, type, part);
    this.#removeChild(level);
    return elements;
  }

  /**
   * Unlinks the path's child at `level`, and frees nodes that become empty. Clears the current
   * leaf.
   */
  #removeChild(level: number): void {
    const { shard } = this;
    this.leaf = 0;
    for (; level < this.#height; level++) {
      const node = this.#nodes[level], index = this.#indexes[level];
      N.removeChild(shard, node, index);
      if (N.childCount(shard, node) > 0) {
        if (index === 0) this.#changeKey(level + 1, N.keyAt(shard, N.childWord(shard, node, 0)));
        return this.#rebalance(level);
      }
      this.#free(node);
    }
    shard.i32[this.#header + T.ROOT] = 0;
    this.#setHeight(0);
  }

  /** The next leaf under the same parent, with which the current one can merge, or 0. */
  get neighbour(): number {
    if (this.#height === 0) return 0;
    const node = this.#nodes[0], index = this.#indexes[0] + 1;
    if (index >= N.childCount(this.shard, node)) return 0;
    return N.partAt(this.shard, N.childWord(this.shard, node, index));
  }

  /** Moves to the previous leaf under the same parent. Returns false if there is none. */
  toLeftNeighbour(): boolean {
    return this.#height > 0 && this.#indexes[0] > 0 && this.previous();
  }

  /**
   * Completes a merge, after the caller has copied the elements of `neighbour` into the current
   * leaf. Adds them to the leaf's count, and frees the neighbour.
   */
  mergeNeighbour(): void {
    const { shard } = this, node = this.#nodes[0], index = this.#indexes[0] + 1;
    const word = N.childWord(shard, node, index), part = N.partAt(shard, word);
    N.addElementsAt(shard, this.#pathWord(0), N.elementsAt(shard, word));
    N.removeChild(shard, node, index);
    this.#free(part);
    this.#rebalance(0);
  }

  #free(part: number): void {
    this.shard.i32[this.#header + T.UNITS] -= partUnits(this.shard, part);
    freePart(this.shard, part);
  }

  #setHeight(height: number): void {
    this.#height = height;
    this.shard.i32[this.#header + T.HEIGHT] = height;
  }

  #allocateNode(children: number): number {
    const { shard } = this, least = N.leastWords(Math.min(N.CHILDREN_MAX, children + 1));
    const number = this.number * 2 + 1, words = N.nodeWords(children);
    const created = allocatePart(shard, this.#ownerHash, number, words, least);
    if (created === 0) return 0;
    N.clearNode(shard, created);
    shard.i32[this.#header + T.UNITS] += partUnits(shard, created);
    return created;
  }

  /**
   * Ensures that the path's node at `level` can take another child. Returns false if out of memory.
   */
  #ensureSpace(level: number): boolean {
    if (level === this.#height) return this.#addRoot();
    const { shard } = this, node = this.#nodes[level], count = N.childCount(shard, node);
    if (count < N.nodeCapacity(shard, node)) return true;
    if (count < N.CHILDREN_MAX) return this.#growNode(level);
    return this.#ensureSpace(level + 1) && this.#splitNode(level);
  }

  /** Adds a new root above the current one. */
  #addRoot(): boolean {
    const { shard } = this, height = this.#height, root = this.#root();
    if (height === T.HEIGHT_MAX) return false;
    const created = this.#allocateNode(1);
    if (created === 0) return false;
    const key = N.keyAt(shard, this.#header + T.FIRST_KEY);
    N.insertChild(shard, created, 0, key, this.count, root);
    T.setParent(shard, root, created);
    shard.i32[this.#header + T.ROOT] = created;
    this.#setHeight(height + 1);
    this.#nodes[height] = created;
    this.#indexes[height] = 0;
    return true;
  }

  /** Replaces the path's node at `level` with a larger one. */
  #growNode(level: number): boolean {
    const { shard } = this, node = this.#nodes[level];
    const created = this.#allocateNode(N.childCount(shard, node));
    if (created === 0) return false;
    N.moveChildren(shard, node, 0, created);
    T.adoptChildren(shard, created, 0);
    T.setParent(shard, created, T.parentOf(shard, node));
    if (level + 1 === this.#height) shard.i32[this.#header + T.ROOT] = created;
    else N.setPartAt(shard, this.#pathWord(level + 1), created);
    this.#nodes[level] = created;
    this.#free(node);
    return true;
  }

  /** Moves half of a node's children to a new right sibling. The parent must have space. */
  #splitNode(level: number): boolean {
    const { shard } = this, node = this.#nodes[level], count = N.childCount(shard, node);
    const half = count >>> 1, created = this.#allocateNode(count - half);
    if (created === 0) return false;
    const above = this.#nodes[level + 1], at = this.#indexes[level + 1];
    N.moveChildren(shard, node, half, created);
    T.adoptChildren(shard, created, 0);
    const elements = N.elementsOf(shard, created, 0, count - half);
    N.addElementsAt(shard, this.#pathWord(level + 1), -elements);
    const key = N.keyAt(shard, N.childWord(shard, created, 0));
    N.insertChild(shard, above, at + 1, key, elements, created);
    T.setParent(shard, created, above);
    if (this.#indexes[level] >= half) {
      this.#nodes[level] = created;
      this.#indexes[level] -= half;
      this.#indexes[level + 1] = at + 1;
    }
    return true;
  }

  /** Rebalances after a removal at `level`: merges sparse nodes, and drops roots with one child. */
  #rebalance(level: number): void {
    const { shard } = this;
    while (level + 1 < this.#height && this.#mergeNode(level)) level++;
    while (this.#height > 0) {
      const root = this.#root();
      if (N.childCount(shard, root) > 1) return;
      const child = N.partAt(shard, N.childWord(shard, root, 0));
      shard.i32[this.#header + T.ROOT] = child;
      T.setParent(shard, child, 0);
      this.#setHeight(this.#height - 1);
      this.#free(root);
    }
  }

  /** Merges the path's node at `level` with a sibling if both are sparse. The path stays valid. */
  #mergeNode(level: number): boolean {
    const { shard } = this, node = this.#nodes[level], above = this.#nodes[level + 1];
    const at = this.#indexes[level + 1], count = N.childCount(shard, node);
    if (count >= CHILDREN_MIN) return false;
    const isLast = at + 1 === N.childCount(shard, above);
    if (isLast && at === 0) return false;
    const leftAt = isLast ? at - 1 : at;
    const left = N.partAt(shard, N.childWord(shard, above, leftAt));
    const rightWord = N.childWord(shard, above, leftAt + 1), right = N.partAt(shard, rightWord);
    const leftCount = N.childCount(shard, left), sum = leftCount + N.childCount(shard, right);
    if (sum > MERGED_CHILDREN_MAX || sum > N.nodeCapacity(shard, left)) return false;
    N.moveChildren(shard, right, 0, left);
    T.adoptChildren(shard, left, leftCount);
    N.addElementsAt(shard, N.childWord(shard, above, leftAt), N.elementsAt(shard, rightWord));
    N.removeChild(shard, above, leftAt + 1);
    this.#free(right);
    if (isLast) {
      this.#nodes[level] = left;
      this.#indexes[level] += leftCount;
      this.#indexes[level + 1] = leftAt;
    }
    return true;
  }
}
