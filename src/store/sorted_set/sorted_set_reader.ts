// A sorted set as its thread reads it: a member is found by its bytes, by score or by rank; it changes nothing.
//
// A small one is one segment in its record. A large one has its members in a tree of such segments, and beside it a table that
// leads from a member to its score. One object for all sorted sets of a thread, one after the other.
// Reading needs no lock, but for long walks: what is torn is cut to what lies in the view, and the caller confirms the shard's
// sequence.
import * as L from "../layout.ts";
import { storedNameHash } from "../memory/outside_name.ts";
import { partBase, partWords } from "../memory/part.ts";
import { AFTER, BEFORE, OrderedTree, type Ties } from "../ordered/tree.ts";
import { hasParts, valueBytesOf, valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { Member } from "./member.ts";
import { ScoreTable } from "./score_table.ts";
import * as S from "./segment.ts";
import * as P from "./sorted_set_parts.ts";

/** A step of a scan has at least one in so many of the members that have one score. */
const TIES_SHIFT = 6;

export class SortedSetReader implements Ties {
  shard!: Shard;
  /** The record. */
  ref = 0;
  /** The entry of the index that refers to it, 0 while none does. */
  slot = 0;
  /** The member that `find()`, `seekRank()`, `next()` or `previous()` came to: its bytes are at `place`. */
  readonly place = new S.MemberPlace();
  score = 0;

  /** Whether its members are in a tree. */
  isLarge = false;
  protected tree = new OrderedTree(0);
  protected readonly table = new ScoreTable();
  /** First word of the record's value. */
  protected top = 0;
  protected ownerHash = 0;
  /** The segment that it is at, its length, and the member's number there. */
  protected base = 0;
  protected capacity = 0;
  protected index = 0;
  /** The member that is looked for. */
  protected readonly member = new Member();
  #soughtScore = 0;

  /** The two words of the key of the store's hash, for members. */
  constructor(protected readonly k0: number, protected readonly k1: number) {}

  /** Opens the sorted set of a record. */
  open(shard: Shard, ref: number): void {
    this.shard = this.member.shard = shard;
    this.ref = ref;
    this.openRecord();
  }

  protected openRecord(): void {
    const { shard, ref } = this, top = valueStartOf(shard, ref) >>> 2;
    this.isLarge = hasParts(shard, ref);
    this.base = this.top = top;
    this.index = -1;
    if (this.isLarge) {
      this.tree.open(shard, top + P.MEMBERS, this.ownerHash);
      this.table.open(shard, top + P.SCORES, this.ownerHash);
    } else {
      this.capacity = Math.min(valueBytesOf(shard, ref), L.INLINE_VALUE_BYTES_MAX) >>> 2;
    }
  }

  /** Opens it for changes: `slot` refers to it, and its key has that hash. */
  openForChange(shard: Shard, ref: number, slot: number, ownerHash: number): void {
    this.slot = slot;
    this.ownerHash = ownerHash;
    this.open(shard, ref);
  }

  /** Members. */
  get count(): number {
    return this.isLarge ? this.tree.count : S.countOf(this.shard.i32, this.top);
  }

  /** Bytes that the members and scores of all take at most, with `overhead` more for each. */
  bytesBound(overhead: number): number {
    const { shard } = this,
      bytes = this.isLarge ? P.partBytes(shard, this.ref) : this.capacity * 4;
    return bytes + this.count * overhead;
  }

  /** Finds a member; false if it is not there. */
  find(view: DataView, start: number, end: number): boolean {
    this.member.set(view, start, end);
    return this.findMember();
  }

  protected findMember(): boolean {
    const { shard } = this, member = this.member;
    if (!this.isLarge) {
      const index = S.indexOf(shard.i32, this.base, this.capacity, member);
      if (index < 0) return false;
      this.index = index;
      this.score = S.scoreAt(shard.i32, this.base, index);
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

  /** Goes to where the member with that score is, or would be; false: a large set without members. */
  protected seekScore(score: number): boolean {
    const { shard } = this;
    if (this.isLarge) {
      this.#soughtScore = score;
      if (!this.tree.seek(score, this)) return false;
      this.enterLeaf();
    }
    this.index = S.placeOf(shard.i32, this.base, this.capacity, score, this.member);
    return true;
  }

  #isAtMember(score: number): boolean {
    const { i32 } = this.shard, base = this.base, index = this.index;
    return index < S.countOf(i32, base) && S.scoreAt(i32, base, index) === score &&
      S.compareMember(i32, base, this.capacity, index, this.member) === 0;
  }

  protected enterLeaf(): void {
    const { shard } = this, { leaf } = this.tree;
    this.base = partBase(shard, leaf);
    this.capacity = partWords(shard, leaf);
  }

  /** Whether the members alone decide, and no scores. */
  #isByName = false;

  /** Whether a leaf begins at or before the member that is looked for, with its score. */
  isReached(leaf: number): boolean {
    const { shard } = this, { i32 } = shard, base = partBase(shard, leaf);
    if (!this.#isByName) {
      const first = S.scoreAt(i32, base, 0), sought = this.#soughtScore;
      if (first !== sought) return first < sought;
    }
    return S.compareMember(i32, base, partWords(shard, leaf), 0, this.member) <= 0;
  }

  /** Place of the member that was found, from 0 on. */
  get rank(): number {
    return this.isLarge ? this.tree.before + this.index : this.index;
  }

  /** How many members have a score below this one, or at most it. */
  countTo(score: number, isWithin: boolean): number {
    const { i32 } = this.shard;
    if (this.isLarge) {
      if (!this.tree.seek(score, isWithin ? AFTER : BEFORE)) return 0;
      this.enterLeaf();
    }
    this.index = S.placeOf(i32, this.base, this.capacity, score, isWithin ? 1 : -1);
    return this.rank;
  }

  /** How many members are before this one in the order of bytes, or at most it, if all have the same score. */
  countToMember(view: DataView, start: number, end: number, isWithin: boolean): number {
    this.member.set(view, start, end);
    if (this.isLarge) {
      this.#isByName = true;
      const isThere = this.tree.seekBy(this);
      this.#isByName = false;
      if (!isThere) return 0;
      this.enterLeaf();
    }
    const { i32 } = this.shard;
    this.index = S.placeByName(i32, this.base, this.capacity, this.member, isWithin);
    return this.rank;
  }

  /** Goes to the member at a place, which has to be below `count`. */
  seekRank(rank: number): void {
    this.index = rank;
    if (this.isLarge) {
      this.index = this.tree.seekIndex(rank);
      this.enterLeaf();
    }
    // Without lock, what says how many there are may be torn.
    const count = S.countOf(this.shard.i32, this.base);
    if (this.index >= count) this.index = Math.max(0, count - 1);
    this.#read();
  }

  /** Goes to the first member behind this one with this score, which need not be there; false: there is none. */
  seekBehind(view: DataView, start: number, end: number, score: number): boolean {
    this.member.set(view, start, end);
    if (!this.seekScore(score)) return false;
    if (!this.#isAtMember(score)) this.index--;
    return this.next();
  }

  /** Goes on to the next member; false: there is none. */
  next(): boolean {
    const { i32 } = this.shard;
    if (this.index + 1 < S.countOf(i32, this.base)) this.index++;
    else {
      if (!this.isLarge || !this.tree.next()) return false;
      this.enterLeaf();
      this.index = 0;
    }
    this.#read();
    return true;
  }

  /** Goes back to the member before; false: there is none. */
  previous(): boolean {
    if (this.index > 0) this.index--;
    else {
      if (!this.isLarge || !this.tree.previous()) return false;
      this.enterLeaf();
      this.index = Math.max(0, S.countOf(this.shard.i32, this.base) - 1);
    }
    this.#read();
    return true;
  }

  #read(): void {
    const { i32 } = this.shard;
    S.readMember(i32, this.base, this.capacity, this.index, this.place);
    this.score = S.scoreAt(i32, this.base, this.index);
  }

  /**
   * A step of a scan: calls `visit()` with the sorted set at each of at least `countMin` members, if there are so many, from
   * `cursor` on. Gives the next cursor, 0 at the end. What is there from start to end is met at least once, whatever its score
   * comes to meanwhile; a small set is met as a whole. A large one under the lock only.
   */
  scan(cursor: number, countMin: number, visit: () => void): number {
    if (this.count === 0 || cursor > 0xffffffff) return 0;
    if (!this.isLarge) {
      this.seekRank(0);
      do visit(); while (this.next());
      return 0;
    }
    // By the hashes of members: their order stays. Where many have one score, all of them are looked through for a step.
    const wanted = new Map<number, Set<number>>();
    const note = (hash: number, score: number) => {
      const hashes = wanted.get(score);
      if (hashes === undefined) wanted.set(score, new Set([hash]));
      else hashes.add(hash);
    };
    let next = this.table.walk(cursor, 1, note);
    if (next !== 0) {
      const [first] = wanted.keys(), ties = this.countTo(first, true) - this.countTo(first, false);
      next = this.table.walk(next, Math.max(countMin, ties >>> TIES_SHIFT) - 1, note);
    }
    for (const [score, hashes] of wanted) this.#visitScore(score, hashes, visit);
    return next;
  }

  /** Calls `visit()` at the members with this score whose hashes are among these. */
  #visitScore(score: number, hashes: ReadonlySet<number>, visit: () => void): void {
    const { i32 } = this.shard, from = this.countTo(score, false);
    if (from === this.count) return;
    this.seekRank(from);
    for (let left = hashes.size; left > 0 && this.score === score;) {
      const hash = storedNameHash(i32, this.place.word, this.place.bytes, this.k0, this.k1) >>> 0;
      if (hashes.has(hash)) {
        visit();
        left--;
      }
      if (!this.next()) return;
    }
  }
}
