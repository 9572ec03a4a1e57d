// Bulk loading of an empty large sorted set from members that are already sorted.
//
// Leaves are built in order, each at its final size. Adding members one by one would search for
// each position, and reallocate a leaf each time it grows. The caller holds the write lock.
import { partWords, payloadBank, payloadBase } from "../memory/part.ts";
import type { OrderedTree } from "../ordered/tree.ts";
import type { Shard } from "../shard.ts";
import { Member } from "./member.ts";
import * as S from "./segment.ts";

/** The fill limits of a leaf, in members and heap words. They leave space for a few more. */
const LEAF_MEMBERS = 112;
const LEAF_HEAP_WORDS_MAX = 1_800;

const member = new Member();

/**
 * Appends the members to the tree; `addAlone()` appends one that needs its own leaf. If memory runs
 * out, it returns false and leaves a valid tree for the caller to drop.
 */
export function fillTree(
  tree: OrderedTree,
  shard: Shard,
  members: S.OrderedMembers,
  addAlone: (index: number) => boolean,
): boolean {
  for (let from = 0; from < members.count;) {
    const end = endOfLeaf(members, from);
    const needsOwnSegment = S.needsOwnSegment(bytesOf(members, from));
    if (!(needsOwnSegment ? addAlone(from) : addLeaf(tree, shard, members, from, end))) {
      return false;
    }
    from = end;
  }
  return true;
}

/** Returns the end index, exclusive, of the leaf that starts with member `from`. */
function endOfLeaf(members: S.OrderedMembers, from: number): number {
  const last = Math.min(members.count, from + LEAF_MEMBERS);
  let end = from;
  for (let heap = 0; end < last; end++) {
    const bytes = bytesOf(members, end);
    heap += S.heapWordsFor(bytes);
    if (S.needsOwnSegment(bytes) || heap > LEAF_HEAP_WORDS_MAX) return Math.max(end, from + 1);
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
  let width = 0, words = S.HEADER_WORDS;
  for (let index = from; index < end; index++) {
    width = Math.max(width, S.widthFor(S.storedScoreOf(members, index)));
    words += S.heapWordsFor(bytesOf(members, index));
  }
  words += (end - from) * (width + 1);
  const leaf = tree.allocateLeaf(words, words);
  if (leaf === 0) return false;
  const { i32 } = payloadBank(shard, leaf);
  const base = payloadBase(shard, leaf), capacity = partWords(shard, leaf);
  S.beginSegment(i32, base, width);
  for (let index = from; index < end; index++) {
    member.set(members.viewOf(index), members.startOf(index), members.endOf(index));
    S.insertAt(i32, base, capacity, index - from, member, S.storedScoreOf(members, index));
  }
  if (tree.addLeaf(leaf, S.storedScoreOf(members, from), end - from)) return true;
  tree.discardLeaf(leaf);
  return false;
}
