// A cursor over the ordered rows of one stream, which finds, adds and removes rows by key.
//
// A change through another cursor invalidates this one, which must then seek again. Reading needs
// no lock: torn words are clamped to the view, and the caller bounds its iterations and validates
// the seqlock. Every change requires the write lock, and either completes or, if memory runs out,
// changes nothing.
import { copyShort, SHORT_COPY_BYTES_MAX } from "../../bytes/short_copy.ts";
import { readShortStreamId } from "../../bytes/stream_id.ts";
import * as L from "../layout.ts";
import { assertWriteLocked } from "../lock_checks.ts";
import { OrderedTree, type TieBreaker } from "../ordered/tree.ts";
import { HEIGHT_MAX } from "../ordered/tree_parts.ts";
import { PART_HEADER_BYTES } from "../memory/part.ts";
import type { Shard, ShardBank } from "../shard.ts";
import { RowKey } from "./row_key.ts";
import { RowSegment, segmentWords } from "./row_segment.ts";
import { openLeaf } from "./stream_parts.ts";

/** The largest leaf. Eight of them fill a page. */
const LEAF_WORDS_MAX = (L.PAGE_BYTES / 8 - PART_HEADER_BYTES) >>> 2;
/** The initial size of a leaf that continues a full one, since more rows are likely to follow. */
const NEXT_LEAF_WORDS = LEAF_WORDS_MAX >>> 2;
const FULL_LEAF_ROWS_MIN = 4096;
/** A leaf shrinks, or merges with a neighbour, when less than a quarter of it is used. */
const SHRINK_FACTOR = 4;
const SHRINK_WORDS_MIN = 64;
/** The longest content of a row, which fills a leaf. Longer content is split into pieces. */
export const ROW_BYTES_MAX = (LEAF_WORDS_MAX - segmentWords(1, 0)) * 4;
/**
 * A removal of at least this many rows unlinks whole subtrees. Removing a million rows leaf by leaf
 * takes about 10 ms.
 */
const MANY_ROWS = 1_000;
/** The most attempts to place one row. Each repacks a leaf, splits it or adds one. */
const STEPS_MAX = 6;

/**
 * Where the last search in a space ended: the child index at each level of the tree, and then the
 * row. A command alternates between a few spaces, but usually advances row by row in each.
 */
const HINTED_SPACES = 16, ROW_HINT = HEIGHT_MAX + 1;
const hintsBySpace = Array.from({ length: HINTED_SPACES }, () => new Int32Array(ROW_HINT + 1));

const scratch = new Int32Array(L.INLINE_VALUE_BYTES_MAX / 4);
const sourceLeaf = new RowSegment();
const target = new RowSegment();
const first = new RowSegment();

/** A cursor over logged rows (`row_text.ts`), in a buffer with 3 bytes of slack. */
export interface RowSource {
  readonly nameStart: number;
  readonly nameEnd: number;
  readonly valueStart: number;
  readonly valueEnd: number;
  /** Returns false at the end. */
  next(): boolean;
}

export class RowTree implements TieBreaker {
  /** The current row's key. */
  readonly key: RowKey = new RowKey();
  /** The bank, word index and length of the current row's content. */
  bank!: ShardBank;
  word = 0;
  bytes = 0;

  readonly #tree = new OrderedTree(0);
  readonly #segment = new RowSegment();
  #index = 0;
  #sought = this.key;
  /** Whether `#locate()` has found a row with its key. */
  #isFound = false;

  get shard(): Shard {
    return this.#tree.shard;
  }

  get count(): number {
    return this.#tree.count;
  }

  /** Opens the tree whose header is at word `header`. See `OrderedTree.open()`. */
  open(shard: Shard, header: number, ownerHash: number): void {
    this.#tree.open(shard, header, ownerHash);
  }

  // ---- seeking; safe without a lock -------------------------------------------------------------

  isReached(leaf: number): boolean {
    openLeaf(first, this.shard, leaf);
    return first.compare(0, this.#sought) <= 0;
  }

  /**
   * Moves to the leaf where `key` belongs, and returns how many of its rows sort before the key.
   * Returns −1 if the tree is empty.
   */
  #locate(key: RowKey): number {
    const hints = hintsBySpace[key.space & (HINTED_SPACES - 1)];
    this.#sought = key;
    this.#isFound = false;
    if (!this.#tree.seek(key.order, this, hints)) return -1;
    this.#enterLeaf();
    const index = this.#segment.search(key, hints[ROW_HINT]);
    this.#isFound = index >= 0;
    return hints[ROW_HINT] = index < 0 ? ~index : index;
  }

  #enterLeaf(): void {
    this.bank = openLeaf(this.#segment, this.shard, this.#tree.leaf);
  }

  #loadRow(index: number): void {
    const segment = this.#segment;
    this.#index = index;
    segment.readKey(index, this.key);
    this.word = segment.contentWord(index);
    this.bytes = segment.contentBytes(index);
  }

  /**
   * Moves to the first row at or after `key`, which must not be the object `this.key`. Returns
   * false if there is none.
   */
  seek(key: RowKey): boolean {
    const index = this.#locate(key);
    if (index < 0) return false;
    if (index < this.#segment.count) {
      this.#loadRow(index);
      return true;
    }
    this.#index = index - 1;
    return this.next();
  }

  /** Moves to the last row at or before `key`. Returns false if there is none. */
  seekLast(key: RowKey): boolean {
    const before = this.#locate(key), index = this.#isFound ? before : before - 1;
    if (index < 0) return false;
    this.#loadRow(index);
    return true;
  }

  /** Moves to the row with this key. Returns false if there is none. */
  find(key: RowKey): boolean {
    const index = this.#locate(key);
    if (!this.#isFound) return false;
    this.#loadRow(index);
    return true;
  }

  /** Moves to the next row. Returns false, without moving, at the last one. */
  next(): boolean {
    let index = this.#index + 1;
    if (index >= this.#segment.count) {
      if (!this.#tree.next()) return false;
      this.#enterLeaf();
      index = 0;
    }
    this.#loadRow(index);
    return true;
  }

  /** Moves to the previous row. Returns false, without moving, at the first one. */
  previous(): boolean {
    let index = this.#index - 1;
    if (index < 0) {
      if (!this.#tree.previous()) return false;
      this.#enterLeaf();
      index = this.#segment.count - 1;
    }
    this.#loadRow(Math.max(0, index));
    return true;
  }

  /** Returns the number of rows before `key`. */
  countTo(key: RowKey): number {
    const index = this.#locate(key);
    return index < 0 ? 0 : this.#tree.before + index;
  }

  /** Returns the number of rows from `from` up to, but not including, `end`. */
  countBetween(from: RowKey, end: RowKey): number {
    if (!this.seek(from)) return 0;
    const segment = this.#segment, start = this.#index, inLeaf = segment.countRowsTo(end, false);
    // A range within one leaf needs no ranks.
    if (inLeaf < segment.count || !this.#tree.next()) return inLeaf - start;
    this.#enterLeaf();
    if (segment.compare(0, end) >= 0) return inLeaf - start;
    const before = this.#tree.before - inLeaf + start;
    return this.countTo(end) - before;
  }

  /** Moves to the row with this rank, which must be below the number of rows. */
  seekRank(rank: number): void {
    const index = this.#tree.seekIndex(rank);
    this.#enterLeaf();
    this.#loadRow(index);
  }

  // ---- adding -----------------------------------------------------------------------------------

  /**
   * Inserts or replaces the row `key` with `bytes` of content, at most ROW_BYTES_MAX, and moves to
   * it. The caller writes the content at `word`. Returns false and changes nothing if out of
   * memory.
   */
  put(key: RowKey, bytes: number): boolean {
    assertWriteLocked(this.shard);
    const words = (bytes + 3) >>> 2, segment = this.#segment;
    for (let steps = 0; steps < STEPS_MAX; steps++) {
      const index = this.#locate(key), { count } = segment;
      if (index < 0) return this.#addLeaf(key, bytes, 0, true);
      if (this.#isFound) {
        if (segment.replace(index, bytes)) {
          this.#loadRow(index);
          return true;
        }
        // The new content is longer, which happens only when the WAL is replayed onto a newer
        // state. Make space for it, or else remove the old row and insert the new one.
        if (!this.#repack(words)) this.remove(key, key);
        continue;
      }
      const hasPrefix = segment.hasPrefixOf(key);
      if (hasPrefix && (segment.hasRoom(words) || this.#repack(words))) {
        this.#insert(index, key, bytes);
        return true;
      }
      if (index === 0) return this.#addLeaf(key, bytes, 0, false);
      if (index === count) {
        if (!hasPrefix && this.#insertInNext(key, bytes)) return true;
        return this.#addLeaf(key, bytes, hasPrefix ? NEXT_LEAF_WORDS : 0, true);
      }
      const isLong = words > NEXT_LEAF_WORDS;
      if (!this.#split(hasPrefix && !isLong ? count >>> 1 : index)) return false;
    }
    return false;
  }

  /** Like `put()`, usually without a search. `key` must sort after the current row, the tree's last. */
  append(key: RowKey, bytes: number): boolean {
    assertWriteLocked(this.shard);
    const segment = this.#segment;
    if (!segment.hasPrefixOf(key) || !segment.hasRoom((bytes + 3) >>> 2)) {
      return this.put(key, bytes);
    }
    this.#insert(segment.count, key, bytes);
    return true;
  }

  /**
   * Implements `Stream.appendRun()`. `key` is that of the source's current row, and follows the
   * source. It never searches or repacks, and invalidates the cursor.
   */
  appendRun(key: RowKey, source: RowSource, bytes: Uint8Array, view: DataView): boolean {
    assertWriteLocked(this.shard);
    const tree = this.#tree;
    const segment = this.#segment;
    if (!tree.seekEnd(true)) return true;
    this.#enterLeaf();
    let hasMore = true;
    do {
      const length = source.valueEnd - source.valueStart;
      if (length > SHORT_COPY_BYTES_MAX || !segment.isFollowedBy(key)) break;
      if (segment.hasRoom((length + 3) >>> 2)) segment.insert(segment.count, key, length);
      else if (!this.#addFullLeaf(key, length)) break;
      copyShort(
        view,
        source.valueStart,
        source.valueEnd,
        this.bank.view,
        segment.contentWord(segment.count - 1) * 4,
      );
      hasMore = source.next();
    } while (hasMore && readShortStreamId(key, bytes, source.nameStart, source.nameEnd));
    tree.changeCount(segment.count - tree.leafCount);
    return hasMore;
  }

  /** Continues a run in a leaf of the largest size, unless its unused space would matter. */
  #addFullLeaf(key: RowKey, bytes: number): boolean {
    const tree = this.#tree;
    tree.changeCount(this.#segment.count - tree.leafCount);
    return tree.count >= FULL_LEAF_ROWS_MIN && this.#addLeaf(key, bytes, LEAF_WORDS_MAX, true);
  }

  #insert(index: number, key: RowKey, bytes: number): void {
    this.#segment.insert(index, key, bytes);
    this.#tree.changeCount(1);
    if (index === 0) this.#tree.changeKey(key.order);
    this.#loadRow(index);
  }

  /**
   * Inserts a row at the start of the next leaf, if it fits. Otherwise stays at the current leaf.
   */
  #insertInNext(key: RowKey, bytes: number): boolean {
    const tree = this.#tree, segment = this.#segment, words = (bytes + 3) >>> 2;
    if (!tree.next()) return false;
    this.#enterLeaf();
    if (segment.hasPrefixOf(key) && (segment.hasRoom(words) || this.#repack(words))) {
      this.#insert(0, key, bytes);
      return true;
    }
    tree.previous();
    this.#enterLeaf();
    return false;
  }

  /**
   * Inserts a leaf of about `wanted` words with only this row, after or before the current leaf.
   */
  #addLeaf(key: RowKey, bytes: number, wanted: number, isAfter: boolean): boolean {
    const { shard } = this, tree = this.#tree, least = segmentWords(1, (bytes + 3) >>> 2);
    const leaf = tree.allocateLeaf(Math.max(wanted, least), least);
    if (leaf === 0) return false;
    openLeaf(target, shard, leaf);
    target.clear(key);
    target.insert(0, key, bytes);
    if (!tree.addLeaf(leaf, key.order, 1, isAfter)) {
      tree.discardLeaf(leaf);
      return false;
    }
    this.#enterLeaf();
    this.#loadRow(0);
    return true;
  }

  /**
   * Repacks the leaf to fit another row with `words` of content: in place if a quarter then stays
   * free, and otherwise into a larger leaf. Returns false if that would be too large, or if out of
   * memory.
   */
  #repack(words: number): boolean {
    const segment = this.#segment, need = segment.wordsWith(words), capacity = segment.words;
    if (need <= capacity - (capacity >>> 2)) {
      scratch.set(segment.i32.subarray(segment.base, segment.base + capacity));
      sourceLeaf.open(scratch, 0, capacity);
      segment.copyFrom(sourceLeaf, 0, sourceLeaf.count);
      return true;
    }
    if (need > LEAF_WORDS_MAX || capacity >= LEAF_WORDS_MAX) return false;
    return this.#replaceLeaf(Math.min(LEAF_WORDS_MAX, need + (need >>> 1)), need);
  }

  /** Replaces the leaf with one of about `words` that has the same rows. */
  #replaceLeaf(words: number, leastWords: number): boolean {
    const tree = this.#tree, segment = this.#segment, leaf = tree.allocateLeaf(words, leastWords);
    if (leaf === 0) return false;
    openLeaf(target, this.shard, leaf);
    target.copyFrom(segment, 0, segment.count);
    tree.replaceLeaf(leaf);
    this.#enterLeaf();
    return true;
  }

  /** Moves the leaf's rows from `cut` on to a new leaf after it, and stays at this one. */
  #split(cut: number): boolean {
    const tree = this.#tree, segment = this.#segment, { count } = segment, moved = count - cut;
    if (moved <= 0) return false;
    let words = segmentWords(moved, 0);
    for (let i = cut; i < count; i++) words += (segment.contentBytes(i) + 3) >>> 2;
    const leaf = tree.allocateLeaf(Math.min(LEAF_WORDS_MAX, words + (words >>> 2)), words);
    if (leaf === 0) return false;
    openLeaf(target, this.shard, leaf);
    target.copyFrom(segment, cut, count);
    target.readKey(0, this.key);
    tree.changeCount(-moved);
    if (!tree.addLeaf(leaf, this.key.order, moved)) {
      tree.changeCount(moved);
      tree.discardLeaf(leaf);
      return false;
    }
    tree.previous();
    this.#enterLeaf();
    segment.remove(cut, count);
    return true;
  }

  // ---- removing ---------------------------------------------------------------------------------

  /**
   * Removes the rows from `from` to `to` inclusive, and invalidates the cursor. Returns how many
   * were removed, counting the rows of a value in several pieces as one.
   */
  remove(from: RowKey, to: RowKey): number {
    let removed = 0;
    while (this.seek(from) && this.key.compareRow(to) <= 0) {
      const end = this.#segment.countRowsTo(to, true);
      const isLastLeaf = end < this.#segment.count;
      if (this.key.piece === 0) removed += end - this.#index;
      this.#removeFromLeaf(this.#index, end);
      if (isLastLeaf) break;
    }
    return removed;
  }

  /** Like `remove()`, but removes whole subtrees at once. Every row must have a single piece. */
  removeMany(from: RowKey, to: RowKey): number {
    if (!this.seek(from) || this.key.compareRow(to) > 0) return 0;
    const tree = this.#tree, rank = this.countTo(from);
    let left = this.countTo(to) - rank, removed = 0;
    if (left < MANY_ROWS) return this.remove(from, to);
    const index = tree.seekIndex(rank), kept = index === 0 ? 0 : tree.leafCount - index;
    left -= kept;
    for (let more = 1; more > 0 && left > 0; left -= more) {
      tree.seekIndex(rank + kept);
      removed += more = tree.removeSubtree(left, L.TYPE_STREAM);
    }
    return removed + this.remove(from, to);
  }

  /** Removes the row with this key and invalidates the cursor. Returns false if there is none. */
  removeOne(key: RowKey): boolean {
    if (!this.find(key)) return false;
    this.removeCurrent();
    return true;
  }

  /** Removes the current row and invalidates the cursor. */
  removeCurrent(): void {
    this.#removeFromLeaf(this.#index, this.#index + 1);
  }

  /** Skips up to `rows` rows within the current leaf, and returns how many it skipped. */
  skip(rows: number): number {
    const skipped = Math.min(rows, this.#segment.count - 1 - this.#index);
    this.#loadRow(this.#index + skipped);
    return skipped;
  }

  #removeFromLeaf(from: number, end: number): void {
    assertWriteLocked(this.shard);
    const tree = this.#tree, segment = this.#segment;
    if (end - from === segment.count) return tree.removeLeaf();
    segment.remove(from, end);
    tree.changeCount(from - end);
    if (from === 0) {
      segment.readKey(0, this.key);
      tree.changeKey(this.key.order);
    }
    const { words } = segment;
    if (words > SHRINK_WORDS_MIN && segment.usedWords * SHRINK_FACTOR < words) this.#shrink();
  }

  /** Merges the leaf with a neighbour, or shrinks it, if memory is available. */
  #shrink(): void {
    const { shard } = this, tree = this.#tree, segment = this.#segment;
    if (tree.neighbour !== 0 || tree.toLeftNeighbour()) {
      this.#enterLeaf();
      openLeaf(sourceLeaf, shard, tree.neighbour);
      const words = segment.usedWords + sourceLeaf.usedWords;
      if (words <= LEAF_WORDS_MAX >>> 1 && segment.hasSamePrefix(sourceLeaf)) {
        const leaf = tree.allocateLeaf(words, words);
        if (leaf === 0) return;
        openLeaf(target, shard, leaf);
        target.copyFrom(segment, 0, segment.count);
        target.append(sourceLeaf, 0, sourceLeaf.count);
        tree.replaceLeaf(leaf);
        return tree.mergeNeighbour();
      }
    }
    const used = segment.usedWords;
    if (used * SHRINK_FACTOR < segment.words) this.#replaceLeaf(used + (used >>> 1), used);
  }
}
