// Segment management for sorted sets: making space for a member by repacking, growing or splitting
// its segment, or by adding a leaf.
//
// Every change requires the write lock. If memory runs out, the set keeps the same members.
import * as entries from "../entries.ts";
import { hashKeyWords } from "../key_hash.ts";
import * as L from "../layout.ts";
import { isOutsideName, storeName } from "../memory/outside_name.ts";
import { freeValue, valueUnits } from "../memory/outside_value.ts";
import { endGrant } from "../memory/page.ts";
import { grant } from "../memory/reservation.ts";
import { partWords, payloadBank, payloadBase } from "../memory/part.ts";
import { valueBytesOf, valueStartOf } from "../record.ts";
import type { AdditionSize } from "./addition_size.ts";
import { Member } from "./member.ts";
import * as S from "./segment.ts";
import * as P from "./sorted_set_parts.ts";
import { SortedSetReader } from "./sorted_set_reader.ts";

/** Above this size, or `MEMBERS_MAX` members, a small set becomes a large one. */
export const SMALL_WORDS_MAX = 2048;
/** Below both of these limits, a large set is converted back to a small one. */
const TO_SMALL_MEMBERS = 48;
const TO_SMALL_WORDS = 768;
/** A segment is allocated with `words >>> SLACK_SHIFT` of extra space: an eighth. */
const SLACK_SHIFT = 3;
/** A segment shrinks when it uses less than this fraction of its space. */
const SHRINK_FRACTION = 2 / 3;
const SHRINK_WORDS_MIN = 32;
/** Adjacent leaves merge if they are within these limits together. */
export const MERGED_MEMBERS_MAX = 80;
const MERGED_WORDS_MAX = 1200;

const movedMember = new Member();

export class SortedSetLayout extends SortedSetReader {
  /**
   * Reserves memory for adding members of this size. Returns false if out of memory.
   * `endReservation()` releases what was not used.
   */
  reserve(size: AdditionSize): boolean {
    const { shard } = this, { i32 } = shard;
    const { words, members, width } = size;
    if (!this.isLarge && !size.hasLong) {
      const wanted = S.usedWordsAtWidth(i32, this.base, width) + words;
      if (this.count + members <= S.MEMBERS_MAX && wanted <= SMALL_WORDS_MAX) {
        return this.resize(wanted, width);
      }
    }
    return size.reservedBytes === 0 || grant(shard, size.reservedBytes);
  }

  endReservation(): void {
    endGrant(this.shard);
  }

  /**
   * Makes space for a member in a small set. Returns false if it must become large, or if out of
   * memory.
   */
  protected ensureSmallSpace(memberBytes: number, width: number): boolean {
    const { i32 } = this.bank, base = this.base;
    if (S.hasRoom(i32, base, this.capacity, memberBytes, width)) {
      return S.countOf(i32, base) < S.MEMBERS_MAX;
    }
    if (!S.canTake(i32, base, memberBytes)) return false;
    const newWidth = Math.max(width, S.widthOf(i32, base));
    const wanted = S.usedWordsAtWidth(i32, base, newWidth) + newWidth + 1 +
      S.heapWordsFor(memberBytes);
    // Do not shrink the record, which may have been sized for more members to come.
    return wanted <= SMALL_WORDS_MAX && this.resize(Math.max(wanted, this.capacity), newWidth);
  }

  /** Resizes a small set's record to `words`, or compacts it in place if that is enough. */
  protected resize(words: number, width: number): boolean {
    const { shard, bank, ref } = this, { i32 } = bank, base = this.base, capacity = this.capacity;
    const count = S.countOf(i32, base);
    if (words <= capacity && words > capacity * SHRINK_FRACTION) {
      S.copyMembers(bank, base, capacity, 0, count, bank, base, capacity, width);
      return true;
    }
    const created = entries.reallocateRecord(shard, ref, 0, words * 4);
    if (created === 0) return false;
    const to = valueStartOf(shard, created) >>> 2, toCapacity = valueBytesOf(shard, created) >>> 2;
    S.copyMembers(bank, base, capacity, 0, count, bank, to, toCapacity, width);
    this.#replaceRecord(created);
    return true;
  }

  #replaceRecord(created: number): void {
    entries.replaceRecord(this.shard, this.slot, this.ref, created);
    this.ref = created;
    this.openRecord();
  }

  /** Inserts a leaf with only the current member, after or before the current leaf. */
  protected addLeaf(score: number, isAfter: boolean): boolean {
    const { shard, member } = this;
    if (!isOutsideName(member.bytes)) return this.#addLeaf(score, isAfter);
    // An outside member that is reinserted with a new score already has its bytes stored.
    const { view, start, bytes } = member, isNew = member.reference === 0;
    if (isNew) member.reference = storeName(shard, this.ownerHash, 0, view, start, start + bytes);
    if (member.reference === 0) return false;
    // Compute the member's hash now, because it is stored in the leaf with the reference.
    this.memberHash();
    if (!this.#addLeaf(score, isAfter)) {
      if (isNew) freeValue(shard, bytes, member.reference);
      return false;
    }
    P.adoptOutside(shard, this.tree.leaf);
    if (isNew) shard.i32[this.header + P.OUTSIDE_UNITS] += valueUnits(bytes);
    return true;
  }

  #addLeaf(score: number, isAfter: boolean): boolean {
    const { shard } = this, tree = this.tree, member = this.member;
    const words = S.wordsForOne(member.bytes, S.widthFor(score));
    const created = tree.allocateLeaf(words, words);
    if (created === 0) return false;
    const { i32 } = payloadBank(shard, created);
    S.writeOne(i32, payloadBase(shard, created), partWords(shard, created), member, score);
    if (!tree.addLeaf(created, score, 1, isAfter)) {
      tree.discardLeaf(created);
      return false;
    }
    this.enterLeaf();
    this.index = 0;
    this.score = score;
    return true;
  }

  /** Fills a new leaf with the members `[from, end)` of the current segment. */
  #copyToLeaf(leaf: number, from: number, end: number, widthMin: number): void {
    const { shard, bank, base, capacity } = this, toBank = payloadBank(shard, leaf);
    const to = payloadBase(shard, leaf), toCapacity = partWords(shard, leaf);
    S.copyMembers(bank, base, capacity, from, end, toBank, to, toCapacity, widthMin);
  }

  /** Moves the leaf's members from `cut` on to a new leaf. */
  protected split(cut: number): boolean {
    const { bank } = this, { i32 } = bank, tree = this.tree;
    const base = this.base, capacity = this.capacity, count = S.countOf(i32, base);
    const words = S.rangeWords(i32, base, capacity, cut, count);
    const created = tree.allocateLeaf(words + (words >>> SLACK_SHIFT), words);
    if (created === 0) return false;
    this.#copyToLeaf(created, cut, count, 0);
    const key = S.scoreAt(bank, base, cut);
    tree.changeCount(cut - count);
    if (!tree.addLeaf(created, key, count - cut)) {
      tree.changeCount(count - cut);
      tree.discardLeaf(created);
      return false;
    }
    tree.previous();
    S.removeRange(i32, base, capacity, cut, count);
    this.enterLeaf();
    this.shrinkLeaf();
    return true;
  }

  /** Makes space in the leaf for another member. `canTake()` must be true. */
  protected ensureLeafSpace(memberBytes: number, width: number): boolean {
    const { i32 } = this.bank, base = this.base;
    if (S.hasRoom(i32, base, this.capacity, memberBytes, width)) return true;
    const newWidth = Math.max(width, S.widthOf(i32, base));
    const wanted = S.usedWordsAtWidth(i32, base, newWidth) + newWidth + 1 +
      S.heapWordsFor(memberBytes);
    return this.#resizeLeaf(wanted, wanted + (wanted >>> SLACK_SHIFT), newWidth);
  }

  /**
   * Moves the leaf to a part of about `wanted` words, and at least `least`, or compacts it in place
   * if that is enough.
   */
  #resizeLeaf(least: number, wanted: number, width: number): boolean {
    const { bank } = this, { i32 } = bank, base = this.base, capacity = this.capacity;
    const count = S.countOf(i32, base);
    if (least <= capacity && wanted > capacity * SHRINK_FRACTION) {
      S.copyMembers(bank, base, capacity, 0, count, bank, base, capacity, width);
      return true;
    }
    const created = this.tree.allocateLeaf(wanted, least);
    if (created === 0) return false;
    this.#copyToLeaf(created, 0, count, width);
    this.tree.replaceLeaf(created);
    this.enterLeaf();
    return true;
  }

  /** Shrinks a leaf that removals have left too large, if memory is available. */
  protected shrinkLeaf(): void {
    const used = S.usedWords(this.bank.i32, this.base);
    if (this.capacity <= SHRINK_WORDS_MIN || used >= this.capacity * SHRINK_FRACTION) return;
    this.#resizeLeaf(used, used + (used >>> SLACK_SHIFT), 0);
  }

  /**
   * Merges the current leaf with an adjacent leaf, if together they are within MERGED_MEMBERS_MAX
   * and MERGED_WORDS_MAX. Leaves them apart if out of memory. The cursor may move either way.
   */
  protected merge(): void {
    const { shard } = this, tree = this.tree;
    if (tree.neighbour === 0 && !tree.toLeftNeighbour()) return;
    this.enterLeaf();
    const { neighbour } = tree, right = payloadBase(shard, neighbour), left = this.base;
    const { i32 } = this.bank, rightBank = payloadBank(shard, neighbour), from = rightBank.i32;
    const rightWords = partWords(shard, neighbour), count = S.countOf(from, right);
    if (S.countOf(i32, left) + count > MERGED_MEMBERS_MAX) return;
    if (S.holdsOversized(i32, left) || S.holdsOversized(from, right)) return;
    const width = Math.max(S.widthOf(i32, left), S.widthOf(from, right));
    const words = S.usedWordsAtWidth(i32, left, width) + S.usedWordsAtWidth(from, right, width);
    if (words > MERGED_WORDS_MAX || !this.#resizeLeaf(words, words, width)) return;
    for (let index = 0; index < count; index++) {
      S.readMember(from, right, rightWords, index, this.location);
      movedMember.copy(from, this.location.word, this.location.bytes);
      const score = S.scoreAt(rightBank, right, index), at = S.countOf(this.bank.i32, this.base);
      S.insertAt(this.bank.i32, this.base, this.capacity, at, movedMember, score);
    }
    tree.mergeNeighbour();
  }

  /** Shrinks the set after removals, if possible. */
  protected shrink(): void {
    const { i32 } = this.bank;
    if (this.isLarge) {
      const { count } = this;
      if (count < TO_SMALL_MEMBERS && count > 0) this.#convertToSmall();
      return;
    }
    const used = S.usedWords(i32, this.base);
    if (this.capacity > SHRINK_WORDS_MIN && used < this.capacity * SHRINK_FRACTION) {
      this.resize(used, 0);
    }
  }

  protected becomeLarge(): boolean {
    const { shard } = this, { i32 } = shard, base = this.base, capacity = this.capacity;
    const created = entries.reallocateRecord(shard, this.ref, L.FLAG_PARTS, P.LARGE_WORDS * 4);
    if (created === 0) return false;
    const header = valueStartOf(shard, created) >>> 2, count = S.countOf(i32, base);
    P.clearLarge(shard, created);
    const tree = this.tree, table = this.table;
    tree.open(shard, header + P.MEMBERS, this.ownerHash);
    table.open(shard, header + P.SCORES, this.ownerHash);
    let isComplete = count === 0;
    if (count > 0) {
      const words = S.usedWords(i32, base), leaf = tree.allocateLeaf(words, words);
      isComplete = leaf !== 0;
      if (isComplete) {
        this.#copyToLeaf(leaf, 0, count, 0);
        tree.addLeaf(leaf, S.scoreAt(shard.home, base, 0), count);
      }
      for (let index = 0; index < count && isComplete; index++) {
        S.readMember(i32, base, capacity, index, this.location);
        const { word, bytes } = this.location;
        const hash = hashKeyWords(i32, word, bytes, this.k0, this.k1, 0);
        isComplete = table.add(hash, S.scoreAt(shard.home, base, index));
      }
    }
    if (isComplete) this.#replaceRecord(created);
    else entries.discardPrepared(shard, created);
    return isComplete;
  }

  /** Converts a large set back to a small one, if its members are short enough. */
  #convertToSmall(): void {
    const { shard, ref } = this, { home } = shard, tree = this.tree;
    let words = S.HEADER_WORDS, width = 0;
    for (let exists = tree.seekEnd(false); exists; exists = tree.next()) {
      const { i32 } = payloadBank(shard, tree.leaf), base = payloadBase(shard, tree.leaf);
      if (S.holdsOversized(i32, base)) return;
      width = Math.max(width, S.widthOf(i32, base));
      words += S.usedWordsAtWidth(i32, base, S.FLOAT_WIDTH);
    }
    if (words > TO_SMALL_WORDS) return;
    const created = entries.reallocateRecord(shard, ref, 0, words * 4);
    if (created === 0) return;
    const to = valueStartOf(shard, created) >>> 2, toCapacity = valueBytesOf(shard, created) >>> 2;
    S.clearSegment(home.i32, to);
    S.copyMembers(home, to, toCapacity, 0, 0, home, to, toCapacity, width);
    let count = 0;
    for (let exists = tree.seekEnd(false); exists; exists = tree.next()) {
      this.enterLeaf();
      const { i32 } = this.bank;
      for (let index = 0; index < S.countOf(i32, this.base); index++) {
        S.readMember(i32, this.base, this.capacity, index, this.location);
        movedMember.copy(i32, this.location.word, this.location.bytes);
        const score = S.scoreAt(this.bank, this.base, index);
        S.insertAt(home.i32, to, toCapacity, count++, movedMember, score);
      }
    }
    P.dropParts(shard, ref);
    this.#replaceRecord(created);
  }
}
