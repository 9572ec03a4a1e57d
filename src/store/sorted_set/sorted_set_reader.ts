// A cursor over a sorted set's members, which can be positioned by member, score or rank.
//
// A small set is one segment in its record. A large one has a tree of segments, and a score table
// that maps each member to its score. A thread reuses one object for all sorted sets. Only long
// iterations need the lock. Otherwise torn words are clamped to the view, and the caller validates
// the seqlock.
import * as L from "../layout.ts";
import { assertKeyLocked } from "../lock_checks.ts";
import { storedNameHash } from "../memory/outside_name.ts";
import { partWords, payloadBank, payloadBase } from "../memory/part.ts";
import { AFTER, BEFORE, OrderedTree, type TieBreaker } from "../ordered/tree.ts";
import { hasParts, valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard, ShardBank } from "../shard.ts";
import type { HashFilter } from "./hash_filter.ts";
import { Member } from "./member.ts";
import { ScoreTable } from "./score_table.ts";
import * as S from "./segment.ts";
import * as P from "./sorted_set_parts.ts";

/**
 * If many members have the same score, a ZSCAN step returns at least `ties >>> TIES_SHIFT` of them,
 * which is 1/64. Each step has to search all of those members, so smaller steps would repeat too
 * much work.
 */
const TIES_SHIFT = 6;

export class SortedSetReader implements TieBreaker {
  shard!: Shard;
  /** The set's record. */
  ref = 0;
  /** The index slot that refers to the record, or 0 if the record is not linked. */
  slot = 0;
  /** The bank of the current segment, which `location` refers to. */
  bank!: ShardBank;
  /** The current member's location and score. */
  readonly location = new S.MemberLocation();
  score = 0;

  /** Whether the members are in a tree. */
  isLarge = false;
  protected tree = new OrderedTree(0);
  protected readonly table = new ScoreTable();
  /** The word index of the record's value. */
  protected header = 0;
  protected ownerHash = 0;
  /** The word index at which the current segment starts. */
  protected base = 0;
  /** The size of the current segment, in words. */
  protected capacity = 0;
  /** The current member's index in that segment. */
  protected index = 0;
  /** The member being looked up or inserted. */
  protected readonly member = new Member();
  #soughtScore = 0;

  /** `k0` and `k1` are the key of the store's hash function, which also hashes members. */
  constructor(protected readonly k0: number, protected readonly k1: number) {}

  open(shard: Shard, ref: number): void {
    this.shard = shard;
    this.ref = ref;
    this.openRecord();
  }

  protected openRecord(): void {
    const { shard, ref } = this, header = valueStartOf(shard, ref) >>> 2;
    this.isLarge = hasParts(shard, ref);
    this.bank = shard.home;
    this.base = this.header = header;
    this.index = -1;
    if (this.isLarge) {
      this.tree.open(shard, header + P.MEMBERS, this.ownerHash);
      this.table.open(shard, header + P.SCORES, this.ownerHash);
    } else {
      this.capacity = Math.min(valueBytesOf(shard, ref), L.INLINE_VALUE_BYTES_MAX) >>> 2;
    }
  }

  /** Opens a set for writing. `slot` is its index slot, and `ownerHash` its key's hash. */
  openForWrite(shard: Shard, ref: number, slot: number, ownerHash: number): void {
    assertKeyLocked(shard, ownerHash);
    this.slot = slot;
    this.ownerHash = ownerHash;
    this.open(shard, ref);
  }

  /** The number of members. */
  get count(): number {
    return this.isLarge ? this.tree.count : S.countOf(this.shard.i32, this.header);
  }

  /** Returns an upper bound of the size of all members and scores, plus `overhead` for each. */
  bytesBound(overhead: number): number {
    const { shard } = this,
      bytes = this.isLarge ? P.partBytes(shard, this.ref) : this.capacity * 4;
    return bytes + this.count * overhead;
  }

  /** Moves to a member. Returns false if it is missing. */
  find(view: DataView, start: number, end: number): boolean {
    this.member.set(view, start, end);
    return this.findMember();
  }

  protected findMember(): boolean {
    const { bank } = this, member = this.member;
    if (!this.isLarge) {
      const index = S.indexOf(bank, this.base, this.capacity, member);
      if (index < 0) return false;
      this.index = index;
      this.score = S.scoreAt(bank, this.base, index);
      return true;
    }
    const table = this.table;
    for (let isFound = table.find(this.memberHash()); isFound; isFound = table.next()) {
      if (this.seekScore(table.score) && this.#isAtMember(table.score)) {
        this.score = table.score;
        return true;
      }
    }
    return false;
  }

  protected memberHash(): number {
    return this.member.keyedHash(this.k0, this.k1);
  }

  /** Moves to where `member` belongs with this score. Returns false if the tree is empty. */
  protected seekScore(score: number): boolean {
    if (this.isLarge) {
      this.#soughtScore = score;
      if (!this.tree.seek(score, this)) return false;
      this.enterLeaf();
    }
    // The members of one command are often in order, so try the next position first.
    const { bank, base, capacity, member } = this, next = Math.max(0, this.index + 1);
    this.index = S.isRank(bank, base, capacity, next, score, member)
      ? next
      : S.rankOf(bank, base, capacity, score, member);
    return true;
  }

  #isAtMember(score: number): boolean {
    const { i32 } = this.bank, base = this.base, index = this.index;
    return index < S.countOf(i32, base) && S.scoreAt(this.bank, base, index) === score &&
      S.compareMember(this.bank, base, this.capacity, index, this.member) === 0;
  }

  protected enterLeaf(): void {
    const { shard } = this, { leaf } = this.tree;
    this.bank = payloadBank(shard, leaf);
    this.base = payloadBase(shard, leaf);
    this.capacity = partWords(shard, leaf);
  }

  /** Whether `isReached()` ignores scores and compares only members. */
  #isByName = false;

  /** Returns whether a leaf starts at or before the score and member being sought. */
  isReached(leaf: number): boolean {
    const { shard } = this, bank = payloadBank(shard, leaf), base = payloadBase(shard, leaf);
    if (!this.#isByName) {
      const first = S.scoreAt(bank, base, 0), sought = this.#soughtScore;
      if (first !== sought) return first < sought;
    }
    return S.compareMember(bank, base, partWords(shard, leaf), 0, this.member) <= 0;
  }

  /** The current member's rank, starting at 0. */
  get rank(): number {
    return this.isLarge ? this.tree.before + this.index : this.index;
  }

  /** Returns how many members have a score below `score`, or equal to it if `isInclusive`. */
  countTo(score: number, isInclusive: boolean): number {
    if (this.isLarge) {
      if (!this.tree.seek(score, isInclusive ? AFTER : BEFORE)) return 0;
      this.enterLeaf();
    }
    this.index = S.rankOf(this.bank, this.base, this.capacity, score, isInclusive ? 1 : -1);
    return this.rank;
  }

  /**
   * Returns how many members sort before this one in byte order, or equal it if `isInclusive`. All
   * members must have the same score.
   */
  countToMember(view: DataView, start: number, end: number, isInclusive: boolean): number {
    this.member.set(view, start, end);
    if (this.isLarge) {
      this.#isByName = true;
      const exists = this.tree.seekBy(this);
      this.#isByName = false;
      if (!exists) return 0;
      this.enterLeaf();
    }
    this.index = S.rankByName(this.bank, this.base, this.capacity, this.member, isInclusive);
    return this.rank;
  }

  /** Moves to the member at `rank`, which must be below `count`. */
  seekRank(rank: number): void {
    this.index = rank;
    if (this.isLarge) {
      this.index = this.tree.seekIndex(rank);
      this.enterLeaf();
    }
    // Without a lock, the tree's counts may disagree with the leaf.
    const count = S.countOf(this.bank.i32, this.base);
    if (this.index >= count) this.index = Math.max(0, count - 1);
    this.#read();
  }

  /**
   * Moves to the first member after this score and member, which need not exist. Returns false if
   * there is none.
   */
  seekAfter(view: DataView, start: number, end: number, score: number): boolean {
    this.member.set(view, start, end);
    if (!this.seekScore(score)) return false;
    if (!this.#isAtMember(score)) this.index--;
    return this.next();
  }

  /** Moves to the next member. Returns false at the end. */
  next(): boolean {
    if (!this.#advance()) return false;
    this.#read();
    return true;
  }

  #advance(): boolean {
    const { i32 } = this.bank;
    if (this.index + 1 < S.countOf(i32, this.base)) this.index++;
    else {
      if (!this.isLarge || !this.tree.next()) return false;
      this.enterLeaf();
      this.index = 0;
    }
    return true;
  }

  /** Returns a filter of the members of a large set, for `nextPassing()`. Requires the lock. */
  createFilter(): HashFilter {
    return this.table.createFilter();
  }

  /** Like `next()`, but skips the members that the filter rules out. Requires the lock. */
  nextPassing(filter: HashFilter): boolean {
    const { location, k0, k1 } = this;
    while (this.#advance()) {
      const { i32 } = this.bank;
      S.readMember(i32, this.base, this.capacity, this.index, location);
      if (!filter.passes(storedNameHash(i32, location.word, location.bytes, k0, k1))) continue;
      this.score = S.scoreAt(this.bank, this.base, this.index);
      return true;
    }
    return false;
  }

  /** Moves to the previous member. Returns false at the start. */
  previous(): boolean {
    if (this.index > 0) this.index--;
    else {
      if (!this.isLarge || !this.tree.previous()) return false;
      this.enterLeaf();
      this.index = Math.max(0, S.countOf(this.bank.i32, this.base) - 1);
    }
    this.#read();
    return true;
  }

  #read(): void {
    const { i32 } = this.bank;
    S.readMember(i32, this.base, this.capacity, this.index, this.location);
    this.score = S.scoreAt(this.bank, this.base, this.index);
  }

  /**
   * Does one step of ZSCAN: calls `visit()` at about `countMin` members from `cursor` on. Returns
   * the next cursor, or 0 at the end. A member that exists throughout the scan is visited at least
   * once, even if its score changes. A small set is visited in one step, and a large one requires
   * the lock.
   */
  scan(cursor: number, countMin: number, visit: () => void): number {
    if (this.count === 0 || cursor > 0xffffffff) return 0;
    if (!this.isLarge) {
      this.seekRank(0);
      do visit(); while (this.next());
      return 0;
    }
    // Scan in hash order, which score changes do not affect. Finding a member by its hash means
    // searching all members with its score.
    const wanted = new Map<number, number[]>();
    const note = (hash: number, score: number) => {
      const hashes = wanted.get(score);
      if (hashes === undefined) wanted.set(score, [hash]);
      else hashes.push(hash);
    };
    let next = this.table.walk(cursor, 1, note);
    if (next !== 0) {
      const [first] = wanted.keys(), ties = this.countTo(first, true) - this.countTo(first, false);
      next = this.table.walk(next, Math.max(countMin, ties >>> TIES_SHIFT) - 1, note);
    }
    for (const [score, hashes] of wanted) this.#visitScore(score, hashes, visit);
    return next;
  }

  /**
   * Calls `visit()` at each member with this score whose hash is in `hashes`. `hashes` has one
   * element per member, so a hash appears twice if two members collide.
   */
  #visitScore(score: number, hashes: readonly number[], visit: () => void): void {
    const from = this.countTo(score, false);
    if (from === this.count) return;
    // Avoid building a Set for a single hash, the usual case because most scores are distinct.
    const wanted = hashes.length === 1 ? null : new Set(hashes);
    this.seekRank(from);
    for (let left = hashes.length; left > 0 && this.score === score;) {
      const { bank, location } = this;
      const hash = storedNameHash(bank.i32, location.word, location.bytes, this.k0, this.k1) >>> 0;
      if (wanted === null ? hash === hashes[0] : wanted.has(hash)) {
        visit();
        left--;
      }
      if (!this.next()) return;
    }
  }
}
