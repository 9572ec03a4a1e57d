// Fills a large sorted set without members with many at once, which come in their order.
//
// Its leaves are made one after the other, each as long as it has to be: adding one member after the other would look for each
// place, and move a leaf each time that it grows. The shard's lock for changes is held.
import { partBase, partWords } from "../memory/part.ts";
import type { OrderedTree } from "../ordered/tree.ts";
import type { Shard } from "../shard.ts";
import { Member } from "./member.ts";
import type { ScoreTable } from "./score_table.ts";
import * as S from "./segment.ts";

/** So many, or so many words of them, leave room for the next few in a leaf. */
const LEAF_MEMBERS = 112;
const LEAF_HEAP_WORDS_MAX = 1_800;
/** A member's number, of 27 bits, and above it as much of its hash as a float64 holds. */
const NUMBERS = 2 ** 27;
const HASH_SHIFT = 6;

const member = new Member();

/**
 * Appends the members to the tree; `addAlone()` appends one that needs its own leaf. If memory runs out, it returns false and
 * leaves a valid tree for the caller to drop.
 */
export function fillTree(
  tree: OrderedTree,
  shard: Shard,
  members: S.OrderedMembers,
  addAlone: (index: number) => boolean,
): boolean {
  for (let from = 0; from < members.count;) {
    const end = endOfLeaf(members, from);
    const isAlone = S.isAlone(bytesOf(members, from));
    if (!(isAlone ? addAlone(from) : addLeaf(tree, shard, members, from, end))) return false;
    from = end;
  }
  return true;
}

/** The leaf that begins with member `from` ends before this one. */
function endOfLeaf(members: S.OrderedMembers, from: number): number {
  const last = Math.min(members.count, from + LEAF_MEMBERS);
  let end = from;
  for (let heap = 0; end < last; end++) {
    const bytes = bytesOf(members, end);
    heap += S.heapWordsFor(bytes);
    if (S.isAlone(bytes) || heap > LEAF_HEAP_WORDS_MAX) return Math.max(end, from + 1);
  }
  return end;
}

function bytesOf(members: S.OrderedMembers, index: number): number {
  return members.endOf(index) - members.startOf(index);
}

function addLeaf(
  tree: OrderedTree,
  shard: Shard,
  members: S.OrderedMembers,
  from: number,
  end: number,
): boolean {
  const { i32 } = shard;
  let width = 0, words = S.HEAD_WORDS;
  for (let index = from; index < end; index++) {
    width = Math.max(width, S.widthFor(S.storedScoreOf(members, index)));
    words += S.heapWordsFor(bytesOf(members, index));
  }
  words += (end - from) * (width + 1);
  const leaf = tree.makeLeaf(words, words);
  if (leaf === 0) return false;
  const base = partBase(shard, leaf), capacity = partWords(shard, leaf);
  S.beginSegment(i32, base, width);
  for (let index = from; index < end; index++) {
    member.set(members.viewOf(index), members.startOf(index), members.endOf(index));
    S.insertAt(i32, base, capacity, index - from, member, S.storedScoreOf(members, index));
  }
  if (tree.addLeaf(leaf, S.storedScoreOf(members, from), end - from)) return true;
  tree.discardLeaf(leaf);
  return false;
}

/** Puts their scores into the table, which is empty; k0 and k1 are the key of the store's hash. False: as `fillTree()`. */
export function fillTable(
  table: ScoreTable,
  members: S.OrderedMembers,
  k0: number,
  k1: number,
): boolean {
  const { count } = members, hashes = new Int32Array(count), order = new Float64Array(count);
  for (let index = 0; index < count; index++) {
    member.set(members.viewOf(index), members.startOf(index), members.endOf(index));
    const hash = member.keyedHash(k0, k1);
    hashes[index] = hash;
    order[index] = (hash >>> HASH_SHIFT) * NUMBERS + index;
  }
  order.sort();
  const numbers = new Int32Array(count);
  for (let i = 0; i < count; i++) {
    const number = order[i] % NUMBERS, hash = hashes[number] >>> 0;
    // Hashes whose lowest bits alone differ are few, and beside each other.
    let at = i;
    for (; at > 0 && hashes[numbers[at - 1]] >>> 0 > hash; at--) numbers[at] = numbers[at - 1];
    numbers[at] = number;
  }
  return table.fill(numbers, hashes, members);
}
