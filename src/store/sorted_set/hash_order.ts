// The members of a bulk load in the order of their hashes, which is that of the score table.
//
// Keyed hashes are uniform, so a bucket sort with a few hashes per bucket takes linear time. Each
// pass is a function of its own, so that V8 compiles one small loop at a time.
import { accumulate } from "../../bytes/prefix_sums.ts";
import { hashKey } from "../key_hash.ts";
import type { OrderedMembers } from "./segment.ts";

/** Flipping it makes signed comparisons unsigned. */
const SIGN_BIT: number = 1 << 31;

export class HashOrder {
  /** Pairs of a hash and its member's index, sorted by the unsigned hash. */
  readonly pairs: Int32Array;

  /** `k0` and `k1` are the key of the hash function. */
  constructor(members: OrderedMembers, k0: number, k1: number) {
    const hashes: Int32Array = hashesOf(members, k0, k1);
    const shift: number = Math.clz32(hashes.length | 8) + 3;
    const ends: Int32Array = new Int32Array(1 << 32 - shift);
    countBuckets(hashes, shift, ends);
    accumulate(ends);
    this.pairs = distribute(hashes, shift, ends);
    sortByInsertion(this.pairs);
  }

  /** Returns the groups of indexes whose members have the same hash. */
  collisions(): number[][] {
    const { pairs } = this;
    const groups: number[][] = [];
    for (let at: number = nextRepeat(pairs, 2); at < pairs.length; at = nextRepeat(pairs, at + 2)) {
      if (at === 2 || pairs[at - 4] !== pairs[at]) groups.push([pairs[at - 1]]);
      groups.at(-1)!.push(pairs[at + 1]);
    }
    return groups;
  }
}

function hashesOf(members: OrderedMembers, k0: number, k1: number): Int32Array {
  const hashes: Int32Array = new Int32Array(members.count);
  for (let i: number = 0; i < hashes.length; i++) {
    const view: DataView = members.viewOf(i);
    const start: number = members.startOf(i);
    hashes[i] = hashKey(view, start, members.endOf(i) - start, k0, k1, 0);
  }
  return hashes;
}

function countBuckets(hashes: Int32Array, shift: number, counts: Int32Array): void {
  for (let i: number = 0; i < hashes.length; i++) counts[hashes[i] >>> shift]++;
}

function distribute(hashes: Int32Array, shift: number, ends: Int32Array): Int32Array {
  const pairs: Int32Array = new Int32Array(hashes.length * 2);
  for (let i: number = 0; i < hashes.length; i++) {
    const at: number = --ends[hashes[i] >>> shift] * 2;
    pairs[at] = hashes[i];
    pairs[at + 1] = i;
  }
  return pairs;
}

function sortByInsertion(pairs: Int32Array): void {
  for (let from: number = 2; from < pairs.length; from += 2) {
    const hash: number = pairs[from];
    const index: number = pairs[from + 1];
    let at: number = from;
    for (; at > 0 && (pairs[at - 2] ^ SIGN_BIT) > (hash ^ SIGN_BIT); at -= 2) {
      pairs[at] = pairs[at - 2];
      pairs[at + 1] = pairs[at - 1];
    }
    pairs[at] = hash;
    pairs[at + 1] = index;
  }
}

function nextRepeat(pairs: Int32Array, at: number): number {
  while (at < pairs.length && pairs[at] !== pairs[at - 2]) at += 2;
  return at;
}
