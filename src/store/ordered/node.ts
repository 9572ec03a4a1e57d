// An inner node of the ordered tree: an array of children.
//
//   word 0       number of children
//   each child   first key (float64) | number of elements below it | reference to its part
//
// Lock-free readers may see torn words, so the number of children is clamped.
import { moveWords } from "../../bytes/shared_copy.ts";
import { PART_WORDS_MAX, partBase, partWords } from "../memory/part.ts";
import type { Shard } from "../shard.ts";

/**
 * The most children of a node. A binary search then takes 8 steps, and 4 levels hold more than fits
 * in a shard.
 */
export const CHILDREN_MAX = 256;
const HEADER_WORDS = 1;
const CHILD_WORDS = 4;
const COUNT = 2;
const REF = 3;
/** A node is allocated with spare space for `children >>> SLACK_SHIFT` more children: an eighth. */
const SLACK_SHIFT = 3;

/** Returns the size of a node with this many children and space for a few more. */
export function nodeWords(children: number): number {
  const wanted = Math.min(CHILDREN_MAX, children + (children >>> SLACK_SHIFT) + 1);
  return Math.min(PART_WORDS_MAX, leastWords(wanted));
}

export function leastWords(children: number): number {
  return HEADER_WORDS + children * CHILD_WORDS;
}

/** Returns how many children fit in a node's part. */
export function nodeCapacity(shard: Shard, node: number): number {
  const children = Math.floor((partWords(shard, node) - HEADER_WORDS) / CHILD_WORDS);
  return Math.min(CHILDREN_MAX, children);
}

export function childCount(shard: Shard, node: number): number {
  const count = shard.i32[partBase(shard, node)];
  return count >>> 0 > CHILDREN_MAX ? CHILDREN_MAX : count;
}

/** Returns the word index of a child's entry. */
export function childWord(shard: Shard, node: number, index: number): number {
  return partBase(shard, node) + HEADER_WORDS + index * CHILD_WORDS;
}

export function keyAt(shard: Shard, word: number): number {
  return shard.view.getFloat64(word * 4, true);
}

export function setKeyAt(shard: Shard, word: number, key: number): void {
  shard.view.setFloat64(word * 4, key, true);
}

/** Returns the number of elements in a child's subtree. `word` is a result of `childWord()`. */
export function elementsAt(shard: Shard, word: number): number {
  return shard.i32[word + COUNT];
}

export function addElementsAt(shard: Shard, word: number, count: number): void {
  shard.i32[word + COUNT] += count;
}

/** Returns the reference to a child's node or leaf. `word` is a result of `childWord()`. */
export function partAt(shard: Shard, word: number): number {
  return shard.i32[word + REF] & shard.unitMask;
}

export function setPartAt(shard: Shard, word: number, part: number): void {
  shard.i32[word + REF] = part;
}

/**
 * Returns the index of the last child whose first key is at most `key`, or less than `key` if
 * `isBelow`. Returns −1 if there is none.
 */
export function lastChildAtMost(shard: Shard, node: number, key: number, isBelow: boolean): number {
  const first = childWord(shard, node, 0) * 4, view = shard.view;
  let low = 0, high = childCount(shard, node);
  while (low < high) {
    const middle = (low + high) >>> 1;
    const each = view.getFloat64(first + middle * (CHILD_WORDS * 4), true);
    if (each < key || (each === key && !isBelow)) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

/** Returns whether child `index` exists, and is the last one that starts at or before `key`. */
export function coversKey(shard: Shard, node: number, index: number, key: number): boolean {
  const count = childCount(shard, node), word = childWord(shard, node, index);
  return index < count && keyAt(shard, word) <= key &&
    (index + 1 === count || keyAt(shard, word + CHILD_WORDS) > key);
}

/**
 * Returns the index of the last child whose first key is at most `key`, or 0 if there is none. The
 * keys must be uniformly distributed, so that interpolation misses by only a few children.
 */
export function interpolateChild(shard: Shard, node: number, key: number): number {
  const first = childWord(shard, node, 0), last = childCount(shard, node) - 1;
  if (last <= 0) return 0;
  const low = keyAt(shard, first), high = keyAt(shard, first + last * CHILD_WORDS);
  let index = Math.max(0, Math.min(last, (key - low) * last / (high - low) | 0));
  while (index < last && keyAt(shard, first + (index + 1) * CHILD_WORDS) <= key) index++;
  while (index > 0 && keyAt(shard, first + index * CHILD_WORDS) > key) index--;
  return index;
}

/** Returns the number of elements below the children `[index, end)`. */
export function elementsOf(shard: Shard, node: number, index: number, end: number): number {
  let word = childWord(shard, node, index), children = end - index, sum = 0;
  for (; children >= 4; children -= 4, word += 4 * CHILD_WORDS) {
    sum = (sum + elementsOfFour(shard, word)) | 0;
  }
  for (; children > 0; children--, word += CHILD_WORDS) sum = (sum + elementsAt(shard, word)) | 0;
  return sum;
}

/**
 * Returns the number of elements in the subtrees of four consecutive children, starting at `word`.
 * Four children fill a cache line.
 */
export function elementsOfFour({ i32 }: Shard, word: number): number {
  const first = (i32[word + COUNT] + i32[word + CHILD_WORDS + COUNT]) | 0;
  const second = (i32[word + 2 * CHILD_WORDS + COUNT] + i32[word + 3 * CHILD_WORDS + COUNT]) | 0;
  return (first + second) | 0;
}

/** Initializes a new part as an empty node. */
export function clearNode(shard: Shard, node: number): void {
  shard.i32[partBase(shard, node)] = 0;
}

/** Inserts a child at `index`. The node must have space. */
export function insertChild(
  shard: Shard,
  node: number,
  index: number,
  key: number,
  elements: number,
  part: number,
): void {
  const i32 = shard.i32, base = partBase(shard, node), count = i32[base]++;
  const word = base + HEADER_WORDS + index * CHILD_WORDS;
  moveWords(i32, word + CHILD_WORDS, word, base + HEADER_WORDS + count * CHILD_WORDS);
  setKeyAt(shard, word, key);
  i32[word + COUNT] = elements;
  i32[word + REF] = part;
}

export function removeChild(shard: Shard, node: number, index: number): void {
  const i32 = shard.i32, base = partBase(shard, node), count = i32[base]--;
  const word = base + HEADER_WORDS + index * CHILD_WORDS;
  moveWords(i32, word, word + CHILD_WORDS, base + HEADER_WORDS + count * CHILD_WORDS);
}

/** Appends the children of `from`, starting at `index`, to `to`, which must have space. */
export function moveChildren(shard: Shard, from: number, index: number, to: number): void {
  const i32 = shard.i32, fromBase = partBase(shard, from), toBase = partBase(shard, to);
  const start = fromBase + HEADER_WORDS + index * CHILD_WORDS;
  const end = fromBase + HEADER_WORDS + i32[fromBase] * CHILD_WORDS;
  moveWords(i32, toBase + HEADER_WORDS + i32[toBase] * CHILD_WORDS, start, end);
  i32[toBase] += i32[fromBase] - index;
  i32[fromBase] = index;
}

/** Returns the index of the child `part`, or −1. */
export function indexOfChild(shard: Shard, node: number, part: number): number {
  const i32 = shard.i32, base = partBase(shard, node) + HEADER_WORDS + REF;
  const count = childCount(shard, node);
  for (let index = 0; index < count; index++) {
    if (i32[base + index * CHILD_WORDS] === part) return index;
  }
  return -1;
}
