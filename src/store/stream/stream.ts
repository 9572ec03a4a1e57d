// A stream as its thread reads and changes it: its entries, and what is said of it as a whole; it tells neither log nor watches.
//
// All of it are rows of one tree. Entries are space 0, by their ID, and the content of a long one goes on in further pieces; behind
// them are the rows of groups (see `stream_groups.ts`). The record has the tree's head, and then: entries · the next number of a
// group or consumer · last ID · greatest ID that was deleted by name · entries ever added (float64).
// One object for all streams of a thread, one after the other.
// Reading needs no lock, but for long walks: the caller confirms the shard's sequence. Changes need the lock for changes, and are
// done as a whole or, for want of memory, not at all.
import { StreamId } from "../../bytes/stream_id.ts";
import { slotOfRef } from "../buckets/bucket_index.ts";
import * as entries from "../entries.ts";
import type { KeyRange } from "../entries.ts";
import * as L from "../layout.ts";
import { clearTree, copyTree, TREE_WORDS, treeBytes } from "../ordered/tree_parts.ts";
import type { Shard } from "../shard.ts";
import { readId, writeId } from "./row_ids.ts";
import { RowKey } from "./row_key.ts";
import type { StreamRow } from "./row_text.ts";
import { ROW_BYTES_MAX, RowTree } from "./row_tree.ts";
import { StreamDedup } from "./stream_dedup.ts";
import { StreamGroups } from "./stream_groups.ts";
import { copyLeaf, topOf } from "./stream_parts.ts";

const LENGTH = TREE_WORDS;
const NEXT_NUMBER = TREE_WORDS + 1;
const LAST_ID = TREE_WORDS + 2;
const MAX_DELETED = TREE_WORDS + 6;
const ADDED = TREE_WORDS + 10;
const RECORD_WORDS = TREE_WORDS + 12;

const ENTRIES = 0;
const PIECE_MAX = 2 ** 32 - 1;
const START = new StreamId();
/** Below that many bytes, copying word by word is faster than a call of set(). */
const WORD_COPY_BYTES_MAX = 256;

/** So many entries are not walked over where their places tell as much. */
const MANY_ENTRIES = 1_000;

const from = new RowKey();
const to = new RowKey();

export class Stream {
  shard!: Shard;
  /** The record. */
  ref = 0;
  /** The entry of the index that refers to it, 0 while none does. */
  slot = 0;
  /** Where `readEntry()` has found the content of the entry that it is at. */
  bytes: Uint8Array = new Uint8Array(0);
  start = 0;
  end = 0;

  readonly #rows = new RowTree();
  readonly groups: StreamGroups = new StreamGroups(this.#rows);
  readonly dedup: StreamDedup = new StreamDedup(this.#rows);
  #top = 0;

  // ---- opening --------------------------------------------------------------------------------------

  open(shard: Shard, ref: number): void {
    this.#open(shard, ref, 0);
  }

  #open(shard: Shard, ref: number, ownerHash: number): void {
    this.shard = shard;
    this.ref = ref;
    this.#top = topOf(shard, ref);
    this.#rows.open(shard, this.#top, ownerHash);
    this.groups.open(shard, this.#top);
    this.dedup.open(shard);
  }

  /** Opens it for changes: `slot` refers to it, and its key has that hash. */
  openForChange(shard: Shard, ref: number, slot: number, ownerHash: number): void {
    this.slot = slot;
    this.#open(shard, ref, ownerHash);
  }

  /** Makes an empty stream for a key, to which nothing refers before `link()`, and opens it. False: there is no memory. */
  prepare(shard: Shard, key: KeyRange, expiresAtMs: number): boolean {
    const kind = L.TYPE_STREAM | L.FLAG_PARTS;
    const record = entries.prepareRecord(shard, key, kind, RECORD_WORDS * 4, expiresAtMs);
    if (record === 0) return false;
    const top = topOf(shard, record);
    clearTree(shard, top);
    shard.i32.fill(0, top + TREE_WORDS, top + RECORD_WORDS);
    shard.i32[top + NEXT_NUMBER] = 1;
    this.openForChange(shard, record, 0, key.hash);
    return true;
  }

  /** `prepare()` for a copy of the stream that `ref` is in another shard or the same. */
  prepareCopy(of: Shard, ref: number, shard: Shard, key: KeyRange, expiresAtMs: number): boolean {
    if (!this.prepare(shard, key, expiresAtMs)) return false;
    const top = topOf(of, ref);
    const said = of.i32.subarray(top + TREE_WORDS, top + RECORD_WORDS);
    shard.i32.set(said, this.#top + TREE_WORDS);
    const isWhole = copyTree(of, top, shard, this.#top, key.hash, copyLeaf);
    if (isWhole) this.#open(shard, this.ref, key.hash);
    else this.discard();
    return isWhole;
  }

  /** Gives the key the stream that was prepared, in the place of whatever it had. */
  link(key: KeyRange, stamp: number): void {
    const { shard, ref } = this;
    entries.linkPrepared(shard, key, ref, null, stamp);
    this.slot = slotOfRef(shard, key.hash >>> shard.addressShift, ref);
  }

  /** Frees the stream that was prepared. */
  discard(): void {
    entries.discardPrepared(this.shard, this.ref);
  }

  // ---- the stream as a whole ------------------------------------------------------------------------

  /** Entries. */
  get length(): number {
    return this.shard.i32[this.#top + LENGTH];
  }

  /** Entries that were ever added. */
  get entriesAdded(): number {
    return this.shard.view.getFloat64((this.#top + ADDED) * 4, true);
  }

  set entriesAdded(count: number) {
    this.shard.view.setFloat64((this.#top + ADDED) * 4, count, true);
  }

  readLastId(into: StreamId): StreamId {
    return readId(into, this.shard.i32, this.#top + LAST_ID);
  }

  setLastId(id: StreamId): void {
    writeId(id, this.shard.i32, this.#top + LAST_ID);
  }

  /** The greatest ID that was deleted by name; 0-0: none. */
  readMaxDeletedId(into: StreamId): StreamId {
    return readId(into, this.shard.i32, this.#top + MAX_DELETED);
  }

  setMaxDeletedId(id: StreamId): void {
    writeId(id, this.shard.i32, this.#top + MAX_DELETED);
  }

  /** The number of a new group or consumer. */
  takeNumber(): number {
    const number = this.nextNumber;
    this.raiseNextNumber(number + 1);
    return number;
  }

  /** Above those of all groups and consumers that it ever had. */
  get nextNumber(): number {
    return this.shard.i32[this.#top + NEXT_NUMBER] >>> 0;
  }

  /** Numbers below are taken. */
  raiseNextNumber(number: number): void {
    if (number > this.nextNumber) this.shard.i32[this.#top + NEXT_NUMBER] = number;
  }

  /** Bytes that all rows take. */
  get rowBytes(): number {
    return treeBytes(this.shard, this.#top);
  }

  // ---- rows, for log and snapshots --------------------------------------------------------------------

  /** Goes to the first row behind the one with this key, or to the first of all (null); false: there is none. */
  seekRow(behind: RowKey | null): boolean {
    const rows = this.#rows;
    if (behind === null) return rows.seek(from.at(ENTRIES, START));
    return rows.seek(behind) && (rows.key.compareRow(behind) !== 0 || rows.next());
  }

  nextRow(): boolean {
    return this.#rows.next();
  }

  /** Key of the row that it is at. */
  get rowKey(): RowKey {
    return this.#rows.key;
  }

  /** That row as the log has it; null: it follows from others. */
  readRow(): StreamRow | null {
    const { key } = this.#rows;
    if (this.dedup.isAtRow) return this.dedup.readRow();
    if (key.space !== ENTRIES) return this.groups.readRow();
    if (key.piece !== 0) return null;
    this.readEntry();
    return { name: key.text, bytes: this.bytes.subarray(this.start), end: this.end - this.start };
  }

  // ---- entries --------------------------------------------------------------------------------------

  /** The ID of the entry that it is at. */
  get id(): StreamId {
    return this.#rows.key;
  }

  /** Bytes of the entry that it is at; of a long one only those of its first piece. */
  get pieceBytes(): number {
    return this.#rows.bytes;
  }

  /** Goes to the first entry from `id` on, which is not `this.id`; false: there is none. */
  seek(id: StreamId): boolean {
    return this.#rows.seek(from.at(ENTRIES, id)) && this.#rows.key.space === ENTRIES;
  }

  /** Goes to the last entry up to `id`; false: there is none. */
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

  /** Whether each entry is one row. */
  get #areRows(): boolean {
    return this.#rows.countTo(from.at(ENTRIES + 1, START)) === this.length;
  }

  /** Goes to the entry at a place, from 0 on; false: there are fewer. */
  seekPlace(place: number): boolean {
    const rows = this.#rows;
    if (place >= MANY_ENTRIES && place < this.length && this.#areRows) {
      rows.seekPlace(place);
      return true;
    }
    let isThere = this.seek(START);
    for (let at = 0; isThere; at++, isThere = this.next()) {
      at += rows.skip(place - at);
      if (at === place) return true;
    }
    return false;
  }

  /** How many entries there are from one ID to another, both within; at most about `countMax` are walked over. */
  countRange(first: StreamId, last: StreamId, countMax = Infinity): number {
    const rows = this.#rows, { length } = this;
    if (length === 0 || first.compare(last) > 0) return 0;
    to.at(ENTRIES, last).piece = PIECE_MAX;
    const found = rows.countTo(to) - rows.countTo(from.at(ENTRIES, first));
    if (this.#areRows) return Math.min(found, length);
    let count = 0, isThere = this.seek(first);
    for (; isThere && count < countMax && this.id.compare(last) <= 0; count++) {
      isThere = this.next();
    }
    return count;
  }

  has(id: StreamId): boolean {
    return this.#rows.find(from.at(ENTRIES, id));
  }

  /** Finds the content of the entry that it is at; that of a long one is copied together. It stays there. */
  readEntry(): void {
    const rows = this.#rows, { shard } = this;
    this.bytes = shard.u8;
    this.start = rows.word * 4;
    this.end = this.start + rows.bytes;
    if (rows.bytes < ROW_BYTES_MAX) return;
    const pieces = [shard.u8.slice(this.start, this.end)];
    let length = rows.bytes, isMore = rows.next();
    for (; isMore && rows.key.piece === pieces.length; isMore = rows.next()) {
      pieces.push(shard.u8.slice(rows.word * 4, rows.word * 4 + rows.bytes));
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
   * Stores `content[0..end)` as a new entry. False: there is no memory, and nothing has changed. The last ID and the count of what
   * was ever added are the caller's. `words`: the same memory, from its beginning on, for short contents.
   */
  add(id: StreamId, content: Uint8Array, end: number, words: Int32Array | null = null): boolean {
    const rows = this.#rows, { shard } = this;
    to.at(ENTRIES, id);
    let at = 0;
    do {
      const bytes = Math.min(ROW_BYTES_MAX, end - at);
      if (!rows.put(to, bytes)) {
        if (at > 0) this.#removeRows(id.clone(), id);
        return false;
      }
      if (words === null || end > WORD_COPY_BYTES_MAX) {
        shard.u8.set(content.subarray(at, at + bytes), rows.word * 4);
      } else for (let i = 0; i * 4 < end; i++) shard.i32[rows.word + i] = words[i];
      at += bytes;
      to.piece++;
    } while (at < end);
    shard.i32[this.#top + LENGTH]++;
    return true;
  }

  #removeRows(first: StreamId, last: StreamId, count = 1): number {
    const rows = this.#rows, areMany = count >= MANY_ENTRIES && this.#areRows;
    to.at(ENTRIES, last).piece = PIECE_MAX;
    from.at(ENTRIES, first);
    return areMany ? rows.removeMany(from, to) : rows.remove(from, to);
  }

  /** Removes the entries from one ID to another, both within; gives how many. `count`: at most so many are there. */
  remove(first: StreamId, last: StreamId, count = first === last ? 1 : Infinity): number {
    const removed = this.#removeRows(first, last, count);
    this.shard.i32[this.#top + LENGTH] -= removed;
    return removed;
  }
}
