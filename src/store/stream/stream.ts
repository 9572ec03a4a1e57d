// Reads and writes of a stream's entries and metadata. The caller logs changes and notifies
// listeners.
//
// A stream is one tree of rows. A row's key starts with its kind, called its space. Entries are in
// space 0, keyed by ID, and a long entry is split over several rows, called pieces. The rows of
// groups follow (see `stream_groups.ts`). The record holds the tree's header, the number of
// entries, the next group or consumer number, the last ID, the greatest explicitly deleted ID, the
// number of entries ever added (float64), and whether any group has had an index of idle entries.
//
// A thread reuses one object for all streams. Only long iterations need the lock; otherwise the
// caller validates the seqlock. Every change requires the write lock, and either completes or, if
// memory runs out, changes nothing.
import { readShortStreamId, StreamId } from "../../bytes/stream_id.ts";
import { slotOfRef } from "../buckets/bucket_index.ts";
import * as entries from "../entries.ts";
import type { KeyRange } from "../entries.ts";
import { copyWords } from "../memory/word_ranges.ts";
import * as L from "../layout.ts";
import { assertKeyLocked } from "../lock_checks.ts";
import { clearTree, copyTree, TREE_WORDS, treeBytes } from "../ordered/tree_parts.ts";
import type { Shard } from "../shard.ts";
import { readId, RowKey, writeId } from "./row_key.ts";
import type { StreamRow } from "./row_text.ts";
import { ROW_BYTES_MAX, type RowSource, RowTree } from "./row_tree.ts";
import { StreamDedup } from "./stream_dedup.ts";
import { StreamGroups } from "./stream_groups.ts";
import { copyLeaf, headerOf } from "./stream_parts.ts";

const LENGTH = TREE_WORDS;
const NEXT_NUMBER = TREE_WORDS + 1;
const LAST_ID = TREE_WORDS + 2;
const MAX_DELETED = TREE_WORDS + 6;
const ADDED = TREE_WORDS + 10;
const INDEXED = TREE_WORDS + 12;
const RECORD_WORDS = TREE_WORDS + 13;

const ENTRIES = 0;
const PIECE_MAX = 2 ** 32 - 1;
const START = new StreamId();
/** Up to this length, copying by words is faster than `set()`. */
const WORD_COPY_BYTES_MAX = 256;

/** From this many entries on, the tree's counts are used instead of iterating, where possible. */
const MANY_ENTRIES = 1_000;

const from = new RowKey();
const to = new RowKey();

export class Stream {
  shard!: Shard;
  /** The stream's record. */
  ref = 0;
  /** The index slot that refers to the record, or 0 if the record is not linked. */
  slot = 0;
  /** The current entry's content, `bytes[start..end)`, as set by `readEntry()`. */
  bytes: Uint8Array = new Uint8Array(0);
  start = 0;
  end = 0;

  readonly #rows = new RowTree();
  readonly groups: StreamGroups = new StreamGroups(this.#rows, INDEXED);
  readonly dedup: StreamDedup;
  #header = 0;

  /** `k0` and `k1` are the key of the store's hash function. */
  constructor(k0: number, k1: number) {
    this.dedup = new StreamDedup(this.#rows, k0, k1);
  }

  // ---- opening ----------------------------------------------------------------------------------

  open(shard: Shard, ref: number): void {
    this.#open(shard, ref, 0);
  }

  #open(shard: Shard, ref: number, ownerHash: number): void {
    this.shard = shard;
    this.ref = ref;
    this.#header = headerOf(shard, ref);
    this.#rows.open(shard, this.#header, ownerHash);
    this.groups.open(shard, this.#header);
  }

  /** Opens a stream for writing. `slot` is its index slot, and `ownerHash` its key's hash. */
  openForWrite(shard: Shard, ref: number, slot: number, ownerHash: number): void {
    assertKeyLocked(shard, ownerHash);
    this.slot = slot;
    this.#open(shard, ref, ownerHash);
  }

  /**
   * Creates and opens an empty stream, invisible until `link()`. Returns false if out of memory.
   */
  prepare(shard: Shard, key: KeyRange, expiresAtMs: number): boolean {
    const kind = L.TYPE_STREAM | L.FLAG_PARTS;
    const record = entries.prepareRecord(shard, key, kind, RECORD_WORDS * 4, expiresAtMs);
    if (record === 0) return false;
    const header = headerOf(shard, record);
    clearTree(shard, header);
    shard.i32.fill(0, header + TREE_WORDS, header + RECORD_WORDS);
    shard.i32[header + NEXT_NUMBER] = 1;
    this.openForWrite(shard, record, 0, key.hash);
    return true;
  }

  /**
   * Like `prepare()`, but copies the stream `ref` of shard `source`, which may be the same shard.
   */
  prepareCopy(
    source: Shard,
    ref: number,
    shard: Shard,
    key: KeyRange,
    expiresAtMs: number,
  ): boolean {
    if (!this.prepare(shard, key, expiresAtMs)) return false;
    const header = headerOf(source, ref);
    copyWords(
      source,
      header + TREE_WORDS,
      RECORD_WORDS - TREE_WORDS,
      shard,
      this.#header + TREE_WORDS,
    );
    const isComplete = copyTree(source, header, shard, this.#header, key.hash, copyLeaf);
    if (isComplete) this.#open(shard, this.ref, key.hash);
    else this.discard();
    return isComplete;
  }

  /** Stores the prepared stream under the key, replacing any old value. */
  link(key: KeyRange, stamp: number): void {
    const { shard, ref } = this;
    entries.linkPrepared(shard, key, ref, null, stamp);
    this.slot = slotOfRef(shard, key.hash >>> shard.addressShift, ref);
  }

  /** Frees a prepared stream that was not linked. */
  discard(): void {
    entries.discardPrepared(this.shard, this.ref);
  }

  // ---- metadata ---------------------------------------------------------------------------------

  /** The number of entries. */
  get length(): number {
    return this.shard.i32[this.#header + LENGTH];
  }

  /** The number of entries ever added. */
  get entriesAdded(): number {
    return this.shard.view.getFloat64((this.#header + ADDED) * 4, true);
  }

  set entriesAdded(count: number) {
    this.shard.view.setFloat64((this.#header + ADDED) * 4, count, true);
  }

  readLastId(into: StreamId): StreamId {
    return readId(into, this.shard.i32, this.#header + LAST_ID);
  }

  setLastId(id: StreamId): void {
    writeId(id, this.shard.i32, this.#header + LAST_ID);
  }

  /** Reads the greatest ID that was deleted explicitly, as by XDEL, or 0-0 if there is none. */
  readMaxDeletedId(into: StreamId): StreamId {
    return readId(into, this.shard.i32, this.#header + MAX_DELETED);
  }

  setMaxDeletedId(id: StreamId): void {
    writeId(id, this.shard.i32, this.#header + MAX_DELETED);
  }

  /** Allocates the number for a new group or consumer. */
  takeNumber(): number {
    const number = this.nextNumber;
    this.raiseNextNumber(number + 1);
    return number;
  }

  /** A number above those of all groups and consumers that the stream has ever had. */
  get nextNumber(): number {
    return this.shard.i32[this.#header + NEXT_NUMBER] >>> 0;
  }

  /** Marks all numbers below `number` as used. */
  raiseNextNumber(number: number): void {
    if (number > this.nextNumber) this.shard.i32[this.#header + NEXT_NUMBER] = number;
  }

  /** The memory of all rows. */
  get rowBytes(): number {
    return treeBytes(this.shard, this.#header);
  }

  // ---- rows, for the WAL and snapshots ----------------------------------------------------------

  /**
   * Moves to the first row after `after`, or to the first of all if that is null. Returns false if
   * there is none.
   */
  seekRow(after: RowKey | null): boolean {
    const rows = this.#rows;
    if (after === null) return rows.seek(from.at(ENTRIES, START));
    return rows.seek(after) && (rows.key.compareRow(after) !== 0 || rows.next());
  }

  nextRow(): boolean {
    return this.#rows.next();
  }

  /** The current row's key. */
  get rowKey(): RowKey {
    return this.#rows.key;
  }

  /** Returns the current row as it is logged, or null if it can be derived from other rows. */
  readRow(): StreamRow | null {
    const { key } = this.#rows;
    if (this.dedup.isAtRow) return this.dedup.readRow();
    if (key.space !== ENTRIES) return this.groups.readRow();
    if (key.piece !== 0) return null;
    this.readEntry();
    return { name: key.text, bytes: this.bytes.subarray(this.start), end: this.end - this.start };
  }

  // ---- entries ----------------------------------------------------------------------------------

  /** The current entry's ID. */
  get id(): StreamId {
    return this.#rows.key;
  }

  /** The size of the current entry, or only of its first piece if it has several. */
  get pieceBytes(): number {
    return this.#rows.bytes;
  }

  /**
   * Moves to the first entry at or after `id`, which must not be the object `this.id`. Returns
   * false if there is none.
   */
  seek(id: StreamId): boolean {
    return this.#rows.seek(from.at(ENTRIES, id)) && this.#rows.key.space === ENTRIES;
  }

  /** Moves to the last entry at or before `id`. Returns false if there is none. */
  seekLast(id: StreamId): boolean {
    const rows = this.#rows;
    from.at(ENTRIES, id).piece = PIECE_MAX;
    if (!rows.seekLast(from)) return false;
    return this.#toFirstPiece();
  }

  #toFirstPiece(): boolean {
    const rows = this.#rows;
    while (rows.key.piece !== 0) if (!rows.previous()) return false;
    return true;
  }

  next(): boolean {
    const rows = this.#rows;
    do if (!rows.next()) return false; while (rows.key.piece !== 0);
    return rows.key.space === ENTRIES;
  }

  previous(): boolean {
    return this.#rows.previous() && this.#toFirstPiece();
  }

  /** Whether every entry is a single row. */
  get #isOneRowPerEntry(): boolean {
    return this.#rows.countTo(from.at(ENTRIES + 1, START)) === this.length;
  }

  /** Moves to the entry with this rank, starting at 0. Returns false if there is none. */
  seekRank(rank: number): boolean {
    const rows = this.#rows;
    if (rank >= MANY_ENTRIES && rank < this.length && this.#isOneRowPerEntry) {
      rows.seekRank(rank);
      return true;
    }
    let exists = this.seek(START);
    for (let at = 0; exists; at++, exists = this.next()) {
      at += rows.skip(rank - at);
      if (at === rank) return true;
    }
    return false;
  }

  /**
   * Returns the number of entries from `first` to `last` inclusive. If it has to iterate, it stops
   * at `countMax`.
   */
  countRange(first: StreamId, last: StreamId, countMax = Infinity): number {
    const rows = this.#rows, { length } = this;
    if (length === 0 || first.compare(last) > 0) return 0;
    to.at(ENTRIES, last).piece = PIECE_MAX;
    const found = rows.countTo(to) - rows.countTo(from.at(ENTRIES, first));
    if (this.#isOneRowPerEntry) return Math.min(found, length);
    let count = 0, exists = this.seek(first);
    for (; exists && count < countMax && this.id.compare(last) <= 0; count++) {
      exists = this.next();
    }
    return count;
  }

  has(id: StreamId): boolean {
    return this.#rows.find(from.at(ENTRIES, id));
  }

  /**
   * Loads the current entry's content into `bytes`, joining its pieces. Does not move the cursor.
   */
  readEntry(): void {
    const rows = this.#rows;
    this.bytes = rows.bank.u8;
    this.start = rows.word * 4;
    this.end = this.start + rows.bytes;
    if (rows.bytes < ROW_BYTES_MAX) return;
    const pieces = [rows.bank.u8.slice(this.start, this.end)];
    let length = rows.bytes, isMore = rows.next();
    for (; isMore && rows.key.piece === pieces.length; isMore = rows.next()) {
      pieces.push(rows.bank.u8.slice(rows.word * 4, rows.word * 4 + rows.bytes));
      length += rows.bytes;
    }
    if (isMore) rows.previous();
    this.#toFirstPiece();
    this.bytes = new Uint8Array(length);
    this.start = 0;
    this.end = length;
    let at = 0;
    for (const piece of pieces) {
      this.bytes.set(piece, at);
      at += piece.length;
    }
  }

  /**
   * Adds an entry with `content[0..end)`. Returns false and changes nothing if out of memory. The
   * caller updates the last ID and `entriesAdded`. `words` is an optional view of `content`, with
   * which short entries are copied faster. Pass `isNext` if the previous operation has added the
   * stream's last row, and `id` is greater.
   */
  add(
    id: StreamId,
    content: Uint8Array,
    end: number,
    words: Int32Array | null = null,
    isNext = false,
  ): boolean {
    const rows = this.#rows, { shard } = this;
    to.at(ENTRIES, id);
    let at = 0;
    do {
      const bytes = Math.min(ROW_BYTES_MAX, end - at);
      if (!(isNext ? rows.append(to, bytes) : rows.put(to, bytes))) {
        if (at > 0) this.#removeRows(id.clone(), id);
        return false;
      }
      if (words === null || end > WORD_COPY_BYTES_MAX) {
        rows.bank.u8.set(content.subarray(at, at + bytes), rows.word * 4);
      } else for (let i = 0; i * 4 < end; i++) rows.bank.i32[rows.word + i] = words[i];
      at += bytes;
      to.piece++;
    } while (at < end);
    shard.i32[this.#header + LENGTH]++;
    return true;
  }

  /**
   * The fast path of `add()` for a bulk load: appends logged rows while they are short entries after
   * the last row. Returns true if it stops at another row, and false at their end.
   */
  appendRun(source: RowSource, bytes: Uint8Array, view: DataView): boolean {
    const rows = this.#rows;
    if (!source.next()) return false;
    if (!readShortStreamId(to.at(ENTRIES, START), bytes, source.nameStart, source.nameEnd)) {
      return true;
    }
    const before = rows.count;
    const hasMore = rows.appendRun(to, source, bytes, view);
    this.shard.i32[this.#header + LENGTH] += rows.count - before;
    return hasMore;
  }

  #removeRows(first: StreamId, last: StreamId, count = 1): number {
    const rows = this.#rows, areMany = count >= MANY_ENTRIES && this.#isOneRowPerEntry;
    to.at(ENTRIES, last).piece = PIECE_MAX;
    from.at(ENTRIES, first);
    return areMany ? rows.removeMany(from, to) : rows.remove(from, to);
  }

  /**
   * Removes the entries from `first` to `last` inclusive, and returns how many. `count` is an upper
   * bound of that number.
   */
  remove(first: StreamId, last: StreamId, count = first === last ? 1 : Infinity): number {
    const removed = this.#removeRows(first, last, count);
    this.shard.i32[this.#header + LENGTH] -= removed;
    return removed;
  }
}
