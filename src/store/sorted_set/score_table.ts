// The score table of a large sorted set, which maps a member's hash to its score.
//
// It is a tree ordered by hash, with leaves of this layout:
//
//   word 0       number of entries (16 bits) | FLAG_FLOAT_SCORES if scores are float64, not int32
//   each entry   hash, then score: 2 or 3 words
//
// Hashes can collide, so the caller confirms a score by finding the member in the member tree.
// Entries with the same hash are always in one leaf. Reading is safe without a lock, because torn
// counts are clamped.
import { moveWords } from "../../bytes/shared_copy.ts";
import { OrderedTree } from "../ordered/tree.ts";
import { PART_WORDS_MAX, partWords, payloadBank, payloadBase } from "../memory/part.ts";
import type { Shard, ShardBank } from "../shard.ts";
import { HashFilter } from "./hash_filter.ts";
import type { HashOrder } from "./hash_order.ts";
import { FLOAT_WIDTH, type OrderedMembers, storedScoreOf, widthFor } from "./segment.ts";
import { copyWords } from "../memory/word_ranges.ts";

/** A leaf is split when it has this many entries. */
const SPLIT_ENTRIES = 128;
/** Entries per leaf in a bulk load. */
const BULK_LOAD_ENTRIES = 112;
/** Adjacent leaves merge if they have at most this many entries together. */
const MERGED_ENTRIES_MAX = 80;
const ENTRIES_MAX = Math.floor((PART_WORDS_MAX - 1) / 3);
const COUNT_MASK = 0xffff;
const FLAG_FLOAT_SCORES = 1 << 16;
/** A leaf is allocated with space for an eighth more entries. */
const SLACK_SHIFT = 3;

const float = new Float64Array(1);
const floatWords = new Int32Array(float.buffer);
/** The scores of one leaf in a bulk load. */
const gathered = new Float64Array(ENTRIES_MAX);

export class ScoreTable {
  /** The current entry's score. */
  score = 0;
  readonly #tree = new OrderedTree(1);
  #shard!: Shard;
  #hash = 0;
  /** The current leaf's bank and first word, and the current entry's index in it. */
  #bank!: ShardBank;
  #base = 0;
  #index = 0;
  /** Whether the cursor is still where `find()` left it for `#hash`. */
  #isAtHash = false;

  open(shard: Shard, header: number, ownerHash: number): void {
    this.#shard = shard;
    this.#isAtHash = false;
    this.#tree.open(shard, header, ownerHash);
  }

  /** Moves to the first entry with this hash. Returns false if there is none. */
  find(hash: number): boolean {
    this.#hash = hash;
    this.#isAtHash = this.#tree.seekHash(hash);
    if (!this.#isAtHash) return false;
    this.#enter(this.#tree.leaf);
    this.#index = this.#indexOf(hash) - 1;
    return this.next();
  }

  /** Moves to the next entry with the same hash. Returns false if there is none. */
  next(): boolean {
    const { i32 } = this.#bank, base = this.#base, index = ++this.#index;
    if (index >= this.#count()) return false;
    const word = base + 1 + index * this.#entryWords();
    if (i32[word] !== this.#hash) return false;
    this.score = this.#scoreAt(word);
    return true;
  }

  /**
   * Visits `countMin` entries, starting at the hash `from`, and any more that share the last one's
   * hash. Returns the hash at which to resume, or 0 at the end.
   */
  walk(from: number, countMin: number, visit: (hash: number, score: number) => void): number {
    const tree = this.#tree;
    this.#isAtHash = false;
    if (!tree.seekHash(from)) return 0;
    let seen = 0, last = from - 1;
    do {
      this.#enter(tree.leaf);
      const count = this.#count(), step = this.#entryWords();
      for (let index = this.#indexOf(from); index < count; index++) {
        const word = this.#base + 1 + index * step, hash = this.#bank.i32[word] >>> 0;
        if (seen >= countMin && hash !== last) return last + 1;
        visit(hash, this.#scoreAt(word));
        last = hash;
        seen++;
      }
    } while (tree.next());
    return 0;
  }

  /** Returns a filter of all hashes. Requires the lock. */
  createFilter(): HashFilter {
    const tree = this.#tree, filter = new HashFilter(tree.count);
    this.#isAtHash = false;
    for (let exists = tree.seekEnd(false); exists; exists = tree.next()) {
      this.#enter(tree.leaf);
      const { i32 } = this.#bank;
      const step = this.#entryWords(), end = this.#base + 1 + this.#count() * step;
      for (let word = this.#base + 1; word < end; word += step) filter.add(i32[word]);
    }
    return filter;
  }

  #enter(leaf: number): void {
    this.#bank = payloadBank(this.#shard, leaf);
    this.#base = payloadBase(this.#shard, leaf);
  }

  #count(): number {
    const count = this.#bank.i32[this.#base] & COUNT_MASK;
    return count > ENTRIES_MAX ? ENTRIES_MAX : count;
  }

  /** Returns the size of an entry in the current leaf, in words. */
  #entryWords(): number {
    return (this.#bank.i32[this.#base] & FLAG_FLOAT_SCORES) === 0 ? 2 : 3;
  }

  #scoreAt(word: number): number {
    const { i32, view } = this.#bank;
    if ((i32[this.#base] & FLAG_FLOAT_SCORES) === 0) return i32[word + 1];
    return view.getFloat64((word + 1) * 4, true);
  }

  /**
   * Returns how many of the leaf's entries have a lower hash. Hashes are uniform, so interpolation
   * misses by only a few entries, and mispredicts fewer branches than a binary search.
   */
  #indexOf(hash: number): number {
    const { i32 } = this.#bank, first = this.#base + 1, step = this.#entryWords();
    const last = this.#count() - 1, key = hash >>> 0, low = i32[first] >>> 0;
    if (last < 0 || key <= low) return 0;
    const high = i32[first + last * step] >>> 0;
    if (key > high) return last + 1;
    let index = (key - low) / (high - low) * last | 0;
    while (index < last && i32[first + index * step] >>> 0 < key) index++;
    while (index > 0 && i32[first + (index - 1) * step] >>> 0 >= key) index--;
    return index;
  }

  /** Adds an entry. Returns false if out of memory. */
  add(hash: number, score: number): boolean {
    const tree = this.#tree, key = hash >>> 0;
    const isFloat = widthFor(score) === FLOAT_WIDTH;
    let isPositioned = this.#isAtHash && this.#hash === hash;
    this.#isAtHash = false;
    if (!isPositioned && !tree.seekHash(hash)) {
      const created = tree.allocateLeaf(4, 4);
      if (created === 0) return false;
      this.#enter(created);
      this.#bank.i32[this.#base] = isFloat ? FLAG_FLOAT_SCORES : 0;
      if (!tree.addLeaf(created, key, 0)) return false;
    }
    this.#enter(tree.leaf);
    if (this.#count() >= SPLIT_ENTRIES && this.#split()) {
      tree.seekHash(hash);
      this.#enter(tree.leaf);
      isPositioned = false;
    }
    if (!this.#ensureSpace(isFloat)) return false;
    const { i32 } = this.#bank, base = this.#base, step = this.#entryWords(), count = this.#count();
    const index = isPositioned ? this.#index : this.#indexOf(hash), word = base + 1 + index * step;
    moveWords(i32, word + step, word, base + 1 + count * step);
    i32[base]++;
    i32[word] = hash;
    this.#write(word, score);
    tree.changeCount(1);
    if (index === 0) tree.changeKey(key);
    return true;
  }

  /** Bulk-loads an empty table. Returns false if out of memory, leaving a valid partial table. */
  fill({ pairs }: HashOrder, members: OrderedMembers): boolean {
    const tree = this.#tree;
    this.#isAtHash = false;
    for (let from = 0; from < pairs.length;) {
      let end = Math.min(pairs.length, from + BULK_LOAD_ENTRIES * 2);
      while (end < pairs.length && pairs[end] === pairs[end - 2]) end += 2;
      const count = (end - from) >> 1;
      const isFloat = gatherScores(pairs, from, count, members);
      const words = 1 + count * (isFloat ? 3 : 2);
      const leaf = tree.allocateLeaf(words, words);
      if (leaf === 0) return false;
      this.#enter(leaf);
      this.#bank.i32[this.#base] = count | (isFloat ? FLAG_FLOAT_SCORES : 0);
      this.#writeGathered(pairs, from, count);
      if (!tree.addLeaf(leaf, pairs[from] >>> 0, count)) {
        tree.discardLeaf(leaf);
        return false;
      }
      from = end;
    }
    return true;
  }

  #writeGathered(pairs: Int32Array, from: number, count: number): void {
    const step = this.#entryWords();
    for (let i = 0; i < count; i++) {
      const word = this.#base + 1 + i * step;
      this.#bank.i32[word] = pairs[from + i * 2];
      this.#write(word, gathered[i]);
    }
  }

  #write(word: number, score: number): void {
    const { i32 } = this.#bank;
    if ((i32[this.#base] & FLAG_FLOAT_SCORES) === 0) i32[word + 1] = score;
    else {
      float[0] = score;
      i32[word + 1] = floatWords[0];
      i32[word + 2] = floatWords[1];
    }
  }

  /** Ensures that the leaf can take another entry, and widens its scores if `isFloat`. */
  #ensureSpace(isFloat: boolean): boolean {
    const shard = this.#shard, tree = this.#tree, step = isFloat ? 3 : this.#entryWords();
    const count = this.#count(), need = 1 + (count + 1) * step;
    if (step === this.#entryWords() && need <= partWords(shard, tree.leaf)) return true;
    if (need > PART_WORDS_MAX) return false;
    const wanted = Math.min(PART_WORDS_MAX, need + (need >>> SLACK_SHIFT));
    const created = tree.allocateLeaf(wanted, need);
    if (created === 0) return false;
    this.#copy(0, count, created, isFloat);
    tree.replaceLeaf(created);
    this.#enter(created);
    return true;
  }

  /** Fills the leaf `created` with the entries `[from, end)` of the current leaf. */
  #copy(from: number, end: number, created: number, isFloat: boolean): void {
    const bank = payloadBank(this.#shard, created), to = payloadBase(this.#shard, created);
    const isWide = isFloat || this.#entryWords() === 3;
    bank.i32[to] = (end - from) | (isWide ? FLAG_FLOAT_SCORES : 0);
    this.#copyEntries(from, end, bank, to + 1, isWide);
  }

  /** Copies the entries `[from, end)` to word `to` of `bank`, and returns the word after them. */
  #copyEntries(from: number, end: number, bank: ShardBank, to: number, isWide: boolean): number {
    const { i32 } = this.#bank, step = this.#entryWords(), last = this.#base + 1 + end * step;
    const first = this.#base + 1 + from * step;
    if (isWide === (step === 3)) {
      copyWords(this.#bank, first, last - first, bank, to);
      return to + last - first;
    }
    for (let word = first; word < last; word += 2) {
      float[0] = i32[word + 1];
      bank.i32[to++] = i32[word];
      bank.i32[to++] = floatWords[0];
      bank.i32[to++] = floatWords[1];
    }
    return to;
  }

  /**
   * Moves half of the entries to a new leaf, keeping equal hashes together. Returns false if it
   * cannot.
   */
  #split(): boolean {
    const tree = this.#tree, { i32 } = this.#bank, step = this.#entryWords();
    const count = this.#count(), first = this.#base + 1;
    let half = count >>> 1;
    while (half < count && i32[first + half * step] === i32[first + (half - 1) * step]) half++;
    if (half === count) return false;
    const words = 1 + (count - half) * step, created = tree.allocateLeaf(words, words);
    if (created === 0) return false;
    this.#copy(half, count, created, false);
    const base = this.#base, key = i32[first + half * step] >>> 0;
    tree.changeCount(half - count);
    if (!tree.addLeaf(created, key, count - half)) {
      tree.changeCount(count - half);
      tree.discardLeaf(created);
      return false;
    }
    i32[base] -= count - half;
    return true;
  }

  /** Removes one entry with this hash and score. Duplicates are interchangeable. */
  remove(hash: number, score: number): void {
    if (!this.#findScore(hash, score)) throw new Error("a member without an entry for its score");
    this.removeFound();
  }

  /** Removes the current entry. */
  removeFound(): void {
    if (!this.#isAtHash) throw new Error("no entry of a member was found");
    const tree = this.#tree, { i32 } = this.#bank, base = this.#base, step = this.#entryWords();
    const count = this.#count(), index = this.#index;
    this.#isAtHash = false;
    if (count === 1) return tree.removeLeaf();
    const word = base + 1 + index * step;
    moveWords(i32, word, word + step, base + 1 + count * step);
    i32[base]--;
    tree.changeCount(-1);
    if (index === 0) tree.changeKey(i32[base + 1] >>> 0);
    if (count <= MERGED_ENTRIES_MAX >>> 1) this.#merge();
  }

  /** Removes all entries whose score is above `low` and below `high`, in one pass. */
  removeBetween(low: number, high: number): void {
    const tree = this.#tree;
    this.#isAtHash = false;
    // Removals move the cursor, so each leaf is found by its first hash.
    for (let hash = 0, hasNext = true; hasNext && tree.seekHash(hash);) {
      hasNext = tree.next();
      if (hasNext) {
        this.#enter(tree.leaf);
        hash = this.#bank.i32[this.#base + 1];
        tree.previous();
      }
      this.#enter(tree.leaf);
      this.#removeFromLeaf(low, high);
    }
  }

  #removeFromLeaf(low: number, high: number): void {
    const tree = this.#tree, { i32 } = this.#bank, first = this.#base + 1;
    const step = this.#entryWords(), count = this.#count();
    let kept = 0;
    for (let word = first; word < first + count * step; word += step) {
      const score = this.#scoreAt(word);
      if (score > low && score < high) continue;
      for (let i = 0; i < step; i++) i32[first + kept * step + i] = i32[word + i];
      kept++;
    }
    if (kept === 0) return tree.removeLeaf();
    i32[this.#base] -= count - kept;
    tree.changeCount(kept - count);
    tree.changeKey(i32[first] >>> 0);
    if (kept < MERGED_ENTRIES_MAX >>> 1) this.#merge();
  }

  #findScore(hash: number, score: number): boolean {
    for (let isFound = this.find(hash); isFound; isFound = this.next()) {
      if (Object.is(this.score, score)) return true;
    }
    return false;
  }

  /** Merges the leaf with a neighbour if both are sparse. */
  #merge(): void {
    const tree = this.#tree, shard = this.#shard;
    if (tree.neighbour === 0 && !tree.toLeftNeighbour()) return;
    this.#enter(tree.neighbour);
    const rightHeader = this.#bank.i32[this.#base];
    this.#enter(tree.leaf);
    const leftHeader = this.#bank.i32[this.#base];
    const leftCount = leftHeader & COUNT_MASK, rightCount = rightHeader & COUNT_MASK;
    if (leftCount + rightCount > MERGED_ENTRIES_MAX) return;
    const isFloat = ((leftHeader | rightHeader) & FLAG_FLOAT_SCORES) !== 0, step = isFloat ? 3 : 2;
    const words = 1 + (leftCount + rightCount) * step;
    const created = tree.allocateLeaf(words + (words >>> SLACK_SHIFT), words);
    if (created === 0) return;
    const bank = payloadBank(shard, created), to = payloadBase(shard, created);
    bank.i32[to] = (leftCount + rightCount) | (isFloat ? FLAG_FLOAT_SCORES : 0);
    const rightStart = this.#copyEntries(0, leftCount, bank, to + 1, isFloat);
    this.#enter(tree.neighbour);
    this.#copyEntries(0, rightCount, bank, rightStart, isFloat);
    tree.replaceLeaf(created);
    tree.mergeNeighbour();
  }

  /** Changes the current entry's score. Returns false if out of memory. */
  changeFound(score: number): boolean {
    if (!this.#isAtHash) throw new Error("no entry of a member was found");
    if (widthFor(score) === FLOAT_WIDTH && this.#entryWords() === 2 && !this.#ensureSpace(true)) {
      return false;
    }
    this.#write(this.#base + 1 + this.#index * this.#entryWords(), score);
    return true;
  }
}

/** Reads scores into `gathered`, so that their cache misses overlap. Returns whether any is a float. */
function gatherScores(
  pairs: Int32Array,
  from: number,
  count: number,
  members: OrderedMembers,
): boolean {
  for (let i = 0; i < count; i++) gathered[i] = storedScoreOf(members, pairs[from + i * 2 + 1]);
  for (let i = 0; i < count; i++) if (widthFor(gathered[i]) === FLOAT_WIDTH) return true;
  return false;
}
