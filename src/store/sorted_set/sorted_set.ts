// Writes to a sorted set. The caller logs them and notifies listeners. See also
// `sorted_set_reader.ts`.
//
// Every change requires the write lock, and either completes or, if memory runs out, changes
// nothing.
import { slotOfRef } from "../buckets/bucket_index.ts";
import * as entries from "../entries.ts";
import type { KeyRange } from "../entries.ts";
import * as L from "../layout.ts";
import { assertWriteLocked } from "../lock_checks.ts";
import { freeName, referenceOf, storedNameHash } from "../memory/outside_name.ts";
import { OrderedTree } from "../ordered/tree.ts";
import { valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { HashOrder } from "./hash_order.ts";
import * as S from "./segment.ts";
import { prepareCopy } from "./sorted_set_copy.ts";
import { fillTree } from "./sorted_set_fill.ts";
import { MERGED_MEMBERS_MAX, SMALL_WORDS_MAX, SortedSetLayout } from "./sorted_set_layout.ts";
import * as P from "./sorted_set_parts.ts";

/** Looking up one entry of the score table takes about as long as scanning this many. */
const SCANNED_PER_LOOKUP = 8;
/** A set of up to this size has no inline member that needs a segment of its own. */
const FILLED_SMALL_WORDS_MAX = 1024;

export class SortedSet extends SortedSetLayout {
  /** A second cursor in the member tree, for moving a member. */
  #otherTree = new OrderedTree(0);

  // ---- creating ---------------------------------------------------------------------------------

  /**
   * Creates an empty sorted set with capacity for `members` members, of `words` in all, and opens
   * it for writing. It is invisible until `link()`. Returns false if out of memory.
   */
  prepare(
    shard: Shard,
    key: KeyRange,
    words: number,
    members: number,
    expiresAtMs: number,
  ): boolean {
    const isSmall = members <= S.MEMBERS_MAX && words <= SMALL_WORDS_MAX;
    const bytes = ((isSmall ? words : 0) + S.HEADER_WORDS) * 4;
    const created = entries.prepareRecord(shard, key, L.TYPE_SORTED_SET, bytes, expiresAtMs);
    if (created === 0) return false;
    S.clearSegment(shard.i32, valueStartOf(shard, created) >>> 2);
    this.openForWrite(shard, created, 0, key.hash);
    return true;
  }

  /** Like `prepare()`, but copies the set `ref` of shard `from`, which may be the same shard. */
  prepareCopy(from: Shard, ref: number, shard: Shard, key: KeyRange, expiresAtMs: number): boolean {
    const created = prepareCopy(from, ref, shard, key, expiresAtMs);
    if (created === 0) return false;
    this.openForWrite(shard, created, 0, key.hash);
    this.#countMembers(this.count);
    return true;
  }

  #countMembers(change: number): void {
    this.shard.counts[L.SCORED_MEMBERS] += change;
  }

  /** Stores the prepared sorted set under the key, replacing any old value. */
  link(key: KeyRange, stamp: number): void {
    const { shard, ref } = this;
    entries.linkPrepared(shard, key, ref, null, stamp);
    this.slot = slotOfRef(shard, key.hash >>> shard.addressShift, ref);
  }

  /** Frees a prepared sorted set that was not linked. */
  discard(): void {
    entries.discardPrepared(this.shard, this.ref);
  }

  // ---- writing ----------------------------------------------------------------------------------

  /** Returns the words that a member takes in a segment of this score width. */
  wordsFor(memberBytes: number, width: number): number {
    return S.wordsForOne(memberBytes, width) - S.HEADER_WORDS;
  }

  /** Returns the width that a score needs. All scores in a segment have the widest one's width. */
  widthFor(score: number): number {
    return S.widthFor(score);
  }

  /** Adds the member that the last `find()` missed. Returns false if out of memory. */
  add(score: number): boolean {
    assertWriteLocked(this.shard);
    this.#countMembers(1);
    // Turn −0 into 0, which needs no float64.
    score += 0;
    const member = this.member, { bytes } = member, width = S.widthFor(score);
    if (!this.isLarge) {
      if (!this.ensureSmallSpace(bytes, width)) {
        if (!this.becomeLarge()) return false;
      } else {
        this.seekScore(score);
        this.#insert(score);
        return true;
      }
    }
    const hash = this.memberHash();
    if (!this.table.add(hash, score)) return false;
    if (this.#addToTree(score, width)) return true;
    this.table.remove(hash, score);
    return false;
  }

  /**
   * Bulk-loads an empty, prepared sorted set. Returns false if out of memory, and the caller must
   * then discard the set.
   */
  fill(members: S.OrderedMembers, order: HashOrder = this.orderByHash(members)): boolean {
    if (!this.isLarge && !this.becomeLarge()) return false;
    this.#countMembers(members.count);
    const addAlone = (index: number) => {
      this.member.set(members.viewOf(index), members.startOf(index), members.endOf(index));
      return this.addLeaf(S.storedScoreOf(members, index), true);
    };
    return fillTree(this.tree, this.shard, members, addAlone) &&
      this.table.fill(order, members);
  }

  orderByHash(members: S.OrderedMembers): HashOrder {
    return new HashOrder(members, this.k0, this.k1);
  }

  /** Returns whether `fillSmall()` accepts `members` members, of `words` in all. */
  fitsSmall(words: number, members: number): boolean {
    return members <= S.MEMBERS_MAX && words <= FILLED_SMALL_WORDS_MAX;
  }

  /**
   * Like `fill()`, for a small set that was prepared for these members with scores of this width.
   * If `mayRepeat`, it skips a member that has occurred before.
   */
  fillSmall(members: S.OrderedMembers, width: number, mayRepeat: boolean): void {
    const { shard: { i32 }, base, capacity, member } = this;
    S.beginSegment(i32, base, width);
    this.#countMembers(members.count);
    for (let index = 0, count = 0; index < members.count; index++) {
      member.set(members.viewOf(index), members.startOf(index), members.endOf(index));
      if (mayRepeat && S.indexOf(this.bank, base, capacity, member) >= 0) continue;
      S.insertAt(i32, base, capacity, count++, member, S.storedScoreOf(members, index));
    }
  }

  #insert(score: number): void {
    const { i32 } = this.bank;
    S.insertAt(i32, this.base, this.capacity, this.index, this.member, score);
    this.score = score;
  }

  /** Inserts the member into the member tree. Returns false if out of memory. */
  #addToTree(score: number, width: number): boolean {
    return this.seekScore(score) ? this.#addAtCursor(score, width) : this.addLeaf(score, true);
  }

  /** Inserts the member at the position that `seekScore()` found. */
  #addAtCursor(score: number, width: number): boolean {
    const tree = this.tree, { i32 } = this.bank, { bytes } = this.member;
    if (!S.canTake(i32, this.base, bytes)) {
      const count = S.countOf(i32, this.base), index = this.index;
      // At either end, start a new leaf instead of splitting, so that sorted input fills its
      // leaves.
      if (index === count || index === 0) return this.addLeaf(score, index !== 0);
      const cut = S.needsOwnSegment(bytes) ? index : count >>> 1;
      return this.split(cut) && this.#addToTree(score, width);
    }
    if (!this.ensureLeafSpace(bytes, width)) return false;
    this.#insert(score);
    tree.changeCount(1);
    if (this.index === 0) tree.changeKey(score);
    return true;
  }

  /**
   * Changes the score of the member that `find()` found, which invalidates the cursor. Returns
   * false if out of memory.
   */
  setScore(score: number): boolean {
    assertWriteLocked(this.shard);
    score += 0;
    const before = this.score, { i32 } = this.bank, width = S.widthFor(score);
    if (before === score) return true;
    const index = this.index;
    if (!this.isLarge) {
      if (width > S.widthOf(i32, this.base)) {
        const words = S.usedWordsAtWidth(i32, this.base, width);
        if (words > SMALL_WORDS_MAX) {
          return this.becomeLarge() && this.findMember() && this.setScore(score);
        }
        if (!this.resize(words, width)) return false;
      }
      this.seekScore(score);
      this.#moveWithin(index, score);
      return true;
    }
    const tree = this.tree, { leaf } = tree, { bank, base, capacity } = this;
    if (!this.table.changeFound(score)) return false;
    const stub = S.stubOf(i32, base);
    if (stub !== 0) this.member.reference = referenceOf(i32, stub);
    this.tree = this.#otherTree;
    this.#otherTree = tree;
    this.tree.open(this.shard, this.header + P.MEMBERS, this.ownerHash);
    this.seekScore(score);
    if (this.tree.leaf === leaf && width <= S.widthOf(i32, this.base)) {
      this.#moveWithin(index, score);
      this.tree.changeKey(S.scoreAt(this.bank, this.base, 0));
      return true;
    }
    // The cursor at the old position stays valid if the member fits in another leaf as it is.
    const isOldPathValid = this.tree.leaf !== leaf &&
      S.canTake(this.bank.i32, this.base, this.member.bytes) &&
      S.hasRoom(this.bank.i32, this.base, this.capacity, this.member.bytes, width);
    if (!this.#addAtCursor(score, width)) {
      this.table.changeFound(before);
      return false;
    }
    if (isOldPathValid) {
      this.#otherTree = this.tree;
      this.tree = tree;
      this.bank = bank;
      this.base = base;
      this.capacity = capacity;
      this.index = index;
    } else this.seekScore(before);
    this.#removeFromLeaf(this.index, this.index + 1);
    this.score = score;
    return true;
  }

  /**
   * Moves the member at index `from` to the position found for its new score in the same segment.
   */
  #moveWithin(from: number, score: number): void {
    const to = this.index > from ? this.index - 1 : this.index;
    S.moveMember(this.bank.i32, this.base, from, to, score);
    this.index = to;
    this.score = score;
  }

  /** Removes the member that `find()` found. The caller deletes an emptied set. */
  remove(): void {
    assertWriteLocked(this.shard);
    this.#countMembers(-1);
    if (this.isLarge) {
      this.table.removeFound();
      this.#dropOutside();
    }
    this.#removeFromLeaf(this.index, this.index + 1);
    this.shrink();
  }

  /** Removes `count` existing members, starting at rank `from`. */
  removeRange(from: number, count: number): void {
    assertWriteLocked(this.shard);
    this.#countMembers(-count);
    // The entries between these scores are removed from the score table without lookups.
    let low = 0, high = 0;
    if (this.isLarge && count * SCANNED_PER_LOOKUP > this.count) {
      this.seekRank(from);
      low = this.score;
      this.seekRank(from + count - 1);
      high = this.score;
      if (low < high) this.table.removeBetween(low, high);
    }
    while (count > 0) {
      let index = from;
      if (this.isLarge) {
        index = this.tree.seekIndex(from);
        this.enterLeaf();
      }
      const end = Math.min(index + count, S.countOf(this.bank.i32, this.base));
      if (this.isLarge) this.#removeScores(index, end, low, high);
      this.#removeFromLeaf(index, end);
      count -= end - index;
    }
    this.shrink();
  }

  /**
   * Removes the leaf's members `[from, end)` from the score table, except those with scores between
   * `low` and `high`, and frees an outside member.
   */
  #removeScores(from: number, end: number, low: number, high: number): void {
    const { i32 } = this.bank, { location } = this;
    for (let index = from; index < end; index++) {
      const score = S.scoreAt(this.bank, this.base, index);
      if (score > low && score < high) continue;
      S.readMember(i32, this.base, this.capacity, index, location);
      const hash = storedNameHash(i32, location.word, location.bytes, this.k0, this.k1);
      this.table.remove(hash, score);
    }
    this.#dropOutside();
  }

  /**
   * Frees the bytes of the current leaf's member if they are stored outside. The leaf is removed
   * next.
   */
  #dropOutside(): void {
    const { shard, bank } = this, stub = S.stubOf(bank.i32, this.base);
    if (stub !== 0) shard.i32[this.header + P.OUTSIDE_UNITS] -= freeName(bank, stub);
  }

  #removeFromLeaf(from: number, end: number): void {
    const { i32 } = this.bank, tree = this.tree, base = this.base;
    if (this.isLarge && end - from === S.countOf(i32, base)) return tree.removeLeaf();
    S.removeRange(i32, base, this.capacity, from, end);
    if (!this.isLarge) return;
    tree.changeCount(from - end);
    if (from === 0) tree.changeKey(S.scoreAt(this.bank, base, 0));
    this.shrinkLeaf();
    if (S.countOf(this.bank.i32, this.base) < MERGED_MEMBERS_MAX >>> 1) this.merge();
  }
}
