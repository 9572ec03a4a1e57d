// The invariants of a sorted set in shared memory: its segments, and the agreement of its two
// trees.
import { fail } from "node:assert/strict";
import type { Shard, ShardBank, Store } from "../../../src/store/store.ts";
import * as L from "../../../src/store/layout.ts";
import { partWords, payloadBank, payloadBase } from "../../../src/store/memory/part.ts";
import type { HashCensus } from "./hash_invariants.ts";
import { checkLongValue, hashOf, INLINE_NAME_BYTES, readStub } from "./long_invariants.ts";
import { checkTree } from "./tree_invariants.ts";

/** A member with its score, as a segment has it. */
interface Scored {
  readonly bytes: Uint8Array;
  readonly score: number;
  /** The reference to its bytes if they are stored outside, else 0. */
  readonly reference: number;
}

const HEAP_MASK = 0x7ff;

/**
 * Returns the members of the segment of `capacity` words at `base`, in order. Throws if it is
 * corrupt.
 */
export function readSegment(
  store: Store,
  bank: ShardBank,
  base: number,
  capacity: number,
  where: string,
): Scored[] {
  const { i32, view, u8 } = bank, head = i32[base], found: Scored[] = [];
  const count = head & 0xff, width = (head >>> 8) & 3, heap = (head >>> 10) & HEAP_MASK;
  const dead = head >>> 21, taken = new Set<number>();
  if (width > 2) fail(`${where}: scores of width ${width}`);
  if (1 + count * (width + 1) + heap > capacity) fail(`${where}: ${count} members, ${heap} words`);
  let live = 0;
  for (let index = 0; index < count; index++) {
    const word = base + 1 + index * (width + 1), slot = i32[word], place = slot & HEAP_MASK;
    let bytes = (slot >>> 11) & 31, at = place === 0 ? word + width + 1 : base + capacity - place;
    const needsOwnSegment = place === 0 && bytes === 31, first = at;
    if (needsOwnSegment && count > 1) fail(`${where}: a long member is not alone`);
    if (bytes === 31) bytes = i32[at++];
    const isStub = bytes > INLINE_NAME_BYTES;
    if (isStub && !needsOwnSegment) fail(`${where}: an outside member is in the heap`);
    if (isStub) bytes = 8;
    const words = at - first + Math.ceil(bytes / 4);
    if (!needsOwnSegment) {
      if (place > heap) fail(`${where}: member ${index} at ${place} of ${heap}`);
      live += words;
      for (let i = 0; i < words; i++) {
        if (taken.has(first + i)) fail(`${where}: the words of member ${index} are another's, too`);
        taken.add(first + i);
      }
    }
    for (let i = at * 4 + bytes; i < (first + words) * 4; i++) {
      if (u8[i] !== 0) fail(`${where}: member ${index} is not padded with zeros`);
    }
    const score = width === 0
      ? slot >> 16
      : width === 1
      ? i32[word + 1]
      : view.getFloat64(word * 4 + 4, true);
    const member = isStub ? readStub(store, bank, first, where) : u8.slice(at * 4, at * 4 + bytes);
    found.push({ bytes: member, score, reference: isStub ? i32[at] : 0 });
  }
  if (live + dead !== heap) fail(`${where}: ${live} live and ${dead} dead words of ${heap}`);
  return found;
}

export function checkSortedSet(
  store: Store,
  shard: Shard,
  ref: number,
  keyHash: number,
  valueStart: number,
  claim: (part: number) => void,
  claimBlock: (page: number, lengthBytes: number) => void,
): HashCensus {
  const { i32 } = shard, top = valueStart / 4, where = `shard ${shard.number}: sorted set ${ref}`;
  const members: Scored[] = [];
  if ((i32[ref * 2] & L.FLAG_PARTS) === 0) {
    members.push(...readSegment(store, shard.home, top, i32[ref * 2 + 1] >>> 2, where));
    if (members.some(({ reference }) => reference !== 0)) fail(`${where}: a stub in its record`);
  } else {
    let outsideUnits = 0;
    checkTree(shard, top, keyHash, claim, (leaf) => {
      const found = readSegment(
        store,
        payloadBank(shard, leaf),
        payloadBase(shard, leaf),
        partWords(shard, leaf),
        where,
      );
      members.push(...found);
      const [{ reference, bytes: { length } }] = found;
      if (length > L.LONG_VALUE_BYTES_MAX) {
        claimBlock(reference - 1, length);
        outsideUnits += Math.ceil(length / L.PAGE_BYTES) * L.PAGE_UNITS;
      } else if (reference !== 0) {
        outsideUnits += checkLongValue(shard, reference, length, keyHash, leaf, where, claim);
      }
      return { elements: found.length, firstKey: found[0].score };
    });
    if (i32[top + 12] !== outsideUnits) {
      fail(`${where}: units outside: ${i32[top + 12]} stored, ${outsideUnits} found`);
    }
    const expected = members.map(({ bytes, score }) => `${hashOf(store, bytes)} ${score}`).sort();
    const entries: string[] = [], hashes: number[] = [];
    checkTree(shard, top + 6, keyHash, claim, (leaf) => {
      const { i32, view } = payloadBank(shard, leaf);
      const base = payloadBase(shard, leaf), count = i32[base] & 0xffff, isFloat = i32[base] >> 16;
      for (let index = 0; index < count; index++) {
        const word = base + 1 + index * (isFloat ? 3 : 2);
        const score = isFloat ? view.getFloat64(word * 4 + 4, true) : i32[word + 1];
        entries.push(`${i32[word]} ${score}`);
        hashes.push(i32[word] >>> 0);
      }
      return { elements: count, firstKey: i32[base + 1] >>> 0 };
    });
    if (hashes.some((hash, i) => i > 0 && hash < hashes[i - 1])) {
      fail(`${where}: hashes in disorder`);
    }
    if (entries.sort().join() !== expected.join()) fail(`${where}: its table has other scores`);
  }
  for (let i = 1; i < members.length; i++) {
    const before = members[i - 1], { bytes, score } = members[i];
    const isInOrder = before.score < score ||
      (before.score === score && compareBytes(before.bytes, bytes) < 0);
    if (!isInOrder) fail(`${where}: member ${i} is out of order`);
  }
  return { fields: members.length, words: 0, earliestMs: 0 };
}

export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  for (let i = 0; i < Math.min(a.length, b.length); i++) if (a[i] !== b[i]) return a[i] - b[i];
  return a.length - b.length;
}
