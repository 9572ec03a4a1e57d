// A stream's consumer groups, with their consumers and pending entries.
//
// They are rows of the stream's tree:
//
//   space    key                                   content
//   1        name hash, group number               last delivered ID, entries read, name
//   2        0, consumer number                    the hash of the consumer's name
//   2        group, name hash, consumer number     times last seen and last active, name
//   2 + g    pending ID of group g                 consumer number, delivery count and time
//   2 + c    pending ID of consumer c              none
//
// The rows of `stream_dedup.ts` follow the groups in space 1. Groups and consumers get their
// numbers from one counter, which starts at 1 and never reuses any. Names are thus stored once, and
// a count of pending entries is the difference of two ranks in the tree. The locking rules of
// `stream.ts` apply.
import { pooledCopy } from "../../bytes/pooled_arrays.ts";
import { StreamId } from "../../bytes/stream_id.ts";
import type { Shard } from "../shard.ts";
import {
  type Consumer,
  DELIVERIES_MAX,
  type Group,
  type Named,
  NO_CONSUMER,
  type Pending,
} from "./group_state.ts";
import { IdleIndex } from "./idle_index.ts";
import { readId, RowKey, writeId } from "./row_key.ts";
import { consumerRow, groupRow, pendingRow, type StreamRow } from "./row_text.ts";
import { ROW_BYTES_MAX, RowTree } from "./row_tree.ts";
import { compareBytes } from "../../bytes/piecewise_bytes.ts";

const GROUPS = 1;
const CONSUMERS = 2;
const PENDING = 2;
const BY_NUMBER = 0;
const WORD_MAX = 2 ** 32 - 1;
/** The number of words before the name in a group's row. */
const GROUP_WORDS = 6;
/** The number of words before the name in a consumer's row. */
const CONSUMER_WORDS = 4;
const PENDING_BYTES = 16;
/** Up to this many pending entries, scanning them costs less than keeping an index. */
const SCANNED_PENDING_MAX = 32;
/**
 * The longest name of a group or consumer, which must fit in one row together with the group's
 * state.
 */
export const STREAM_NAME_BYTES_MAX = ROW_BYTES_MAX - GROUP_WORDS * 4;
const FIRST = new StreamId();
const LAST = new StreamId().setMax();

const from = new RowKey();
const to = new RowKey();

/** The filter for `pending()`. */
export interface PendingRange {
  readonly first?: StreamId;
  readonly last?: StreamId;
  readonly countMax?: number;
  /** Selects only entries last delivered at or before this time, and released ones. */
  readonly untilMs?: number;
}

export class StreamGroups {
  #shard!: Shard;
  #header = 0;
  /**
   * A second cursor. It reads a pending entry's details from the group's row, while `rows` iterates
   * over the consumer's pending rows.
   */
  readonly #groupRows = new RowTree();

  readonly #idle: IdleIndex;

  /**
   * `indexedWord` is the offset in a stream's header of a flag that is set once any of its groups
   * has an `IdleIndex`.
   */
  constructor(readonly rows: RowTree, readonly indexedWord: number) {
    this.#idle = new IdleIndex(rows);
  }

  get #mayHaveIndex(): boolean {
    return this.#shard.i32[this.#header + this.indexedWord] !== 0;
  }

  /** Called after `rows` has been opened on a stream. */
  open(shard: Shard, header: number): void {
    this.#shard = shard;
    this.#header = header;
  }

  // ---- groups and consumers ---------------------------------------------------------------------

  /** Returns the group named `bytes[start..end)`, or null. */
  find(bytes: Uint8Array, start: number, end: number): Group | null {
    const exists = this.#find(GROUPS, 0, GROUP_WORDS, bytes, start, end);
    return exists ? this.#readGroup() : null;
  }

  /** Returns the group's consumer named `bytes[start..end)`, or null. */
  findConsumer(group: number, bytes: Uint8Array, start: number, end: number): Consumer | null {
    const exists = this.#find(CONSUMERS, group, CONSUMER_WORDS, bytes, start, end);
    return exists ? this.#readConsumer() : null;
  }

  /** Returns the group's consumer with this number, or null. */
  numberedConsumer(group: number, number: number): Consumer | null {
    const { rows } = this;
    if (!rows.find(numberRow(number))) return null;
    const hash = rows.bank.i32[rows.word] >>> 0;
    return rows.find(setNamedKey(from, CONSUMERS, group, hash, number))
      ? this.#readConsumer()
      : null;
  }

  /** Updates the times of the consumer that was just found or stored. */
  setTimes({ seenAtMs, activeAtMs }: Consumer): void {
    this.rows.bank.view.setFloat64(this.rows.word * 4, seenAtMs, true);
    this.rows.bank.view.setFloat64(this.rows.word * 4 + 8, activeAtMs, true);
  }

  #find(
    space: number,
    group: number,
    words: number,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): boolean {
    const { rows } = this, { key } = rows, hash = hashName(bytes, start, end);
    let exists = rows.seek(setNamedKey(from, space, group, hash, 0));
    for (; exists; exists = rows.next()) {
      if (key.space !== space || key.msHigh !== group || key.msLow !== hash) return false;
      if (rows.bytes !== words * 4 + end - start) continue;
      if (bytesEqual(rows.bank.u8, (rows.word + words) * 4, bytes, start, end)) return true;
    }
    return false;
  }

  #readGroup(): Group {
    const { word, key } = this.rows, { i32, view } = this.rows.bank;
    return {
      number: key.seqLow,
      name: this.#readName(GROUP_WORDS),
      lastId: readId(new StreamId(), i32, word),
      entriesRead: view.getFloat64((word + 4) * 4, true),
    };
  }

  #readConsumer(): Consumer {
    const { word, key } = this.rows, seenAtMs = this.rows.bank.view.getFloat64(word * 4, true);
    const activeAtMs = this.rows.bank.view.getFloat64(word * 4 + 8, true);
    return { number: key.seqLow, name: this.#readName(CONSUMER_WORDS), seenAtMs, activeAtMs };
  }

  #readName(words: number): Uint8Array {
    const { word, bytes } = this.rows;
    return pooledCopy(this.rows.bank.u8, (word + words) * 4, word * 4 + bytes);
  }

  /** Returns all groups, sorted by name. */
  all(): Group[] {
    return this.#all(GROUPS, 0, () => this.#readGroup());
  }

  /** Returns all consumers of a group, sorted by name. */
  consumers(group: number): Consumer[] {
    return this.#all(CONSUMERS, group, () => this.#readConsumer());
  }

  #all<T extends Named>(space: number, group: number, read: () => T): T[] {
    const { rows } = this, { key } = rows, found: T[] = [];
    let exists = rows.seek(setNamedKey(from, space, group, 0, 0));
    for (; exists && key.space === space && key.msHigh === group; exists = rows.next()) {
      found.push(read());
    }
    return found.length < 2 ? found : found.sort((a, b) => compareBytes(a.name, b.name));
  }

  get count(): number {
    return this.#countOf(GROUPS, 0);
  }

  consumerCount(group: number): number {
    return this.#countOf(CONSUMERS, group);
  }

  #countOf(space: number, group: number): number {
    setNamedKey(to, space, group + 1, 0, 0);
    return this.rows.countBetween(setNamedKey(from, space, group, 0, 0), to);
  }

  /** Inserts or updates a group. Returns false if out of memory. */
  put({ number, name, lastId, entriesRead }: Group): boolean {
    if (!this.#put(GROUPS, 0, number, name, GROUP_WORDS)) return false;
    const { word } = this.rows, { i32, view } = this.rows.bank;
    writeId(lastId, i32, word);
    view.setFloat64((word + 4) * 4, entriesRead, true);
    return true;
  }

  /** Inserts or updates a consumer. Returns false if out of memory. */
  putConsumer(group: number, consumer: Consumer): boolean {
    const { rows } = this, { number, name } = consumer, isNew = !rows.find(numberRow(number));
    if (isNew && !rows.put(numberRow(number), 4)) return false;
    rows.bank.i32[rows.word] = hashName(name, 0, name.length);
    if (!this.#put(CONSUMERS, group, number, name, CONSUMER_WORDS)) {
      if (isNew) rows.removeOne(numberRow(number));
      return false;
    }
    this.setTimes(consumer);
    return true;
  }

  #put(space: number, group: number, number: number, name: Uint8Array, words: number): boolean {
    const { rows } = this, hash = hashName(name, 0, name.length);
    if (!rows.put(setNamedKey(to, space, group, hash, number), words * 4 + name.length)) {
      return false;
    }
    rows.bank.u8.set(name, (rows.word + words) * 4);
    return true;
  }

  /** Removes a group with its consumers and pending entries. */
  remove(group: Named): void {
    const { rows } = this, { number } = group;
    for (const consumer of this.consumers(number)) {
      this.#removePendingOf(consumer.number);
      rows.removeOne(numberRow(consumer.number));
    }
    this.#removePendingOf(number);
    setNamedKey(to, CONSUMERS, number, WORD_MAX, WORD_MAX);
    rows.remove(setNamedKey(from, CONSUMERS, number, 0, 0), to);
    this.#remove(GROUPS, 0, group);
  }

  /** Removes a consumer with its pending entries, and returns how many it had. */
  removeConsumer(group: number, consumer: Named): number {
    const count = this.pendingCount(consumer.number);
    if (count > 0) this.#removePendingOfAll(group, [consumer]);
    this.#remove(CONSUMERS, group, consumer);
    return count;
  }

  /** Removes the pending entries of these consumers, which may be all or some of the group's. */
  #removePendingOfAll(group: number, consumers: readonly Named[]): void {
    const counts = consumers.map(({ number }) => this.pendingCount(number));
    const areAll = counts.reduce((sum, count) => sum + count, 0) === this.pendingCount(group);
    for (const { number } of consumers) {
      if (areAll) this.#removePendingOf(number);
      else for (const { id } of this.pending(group, number)) this.removePending(group, id);
    }
    if (areAll) this.#removePendingOf(group);
  }

  #remove(space: number, group: number, { number, name }: Named): void {
    setNamedKey(from, space, group, hashName(name, 0, name.length), number);
    this.rows.removeOne(from);
    if (space === CONSUMERS) this.rows.removeOne(numberRow(number));
  }

  #removePendingOf(number: number): void {
    this.rows.removeMany(from.at(PENDING + number, FIRST), to.at(PENDING + number, LAST));
    if (this.#mayHaveIndex) this.#idle.drop(number);
  }

  /** Like `remove()`, by number. It also works if the group's own row is missing. */
  removeNumbered(number: number): void {
    const consumers = this.consumers(number);
    this.#removePendingOfAll(number, consumers);
    for (const { id } of this.pending(number)) this.removePending(number, id);
    if (this.#mayHaveIndex) this.#idle.drop(number);
    for (const consumer of consumers) this.#remove(CONSUMERS, number, consumer);
    const group = this.all().find((each) => each.number === number);
    if (group !== undefined) this.#remove(GROUPS, 0, group);
  }

  /** Returns the current row as it is logged, or null if it can be derived from other rows. */
  readRow(): StreamRow | null {
    const { rows } = this, { space, msHigh } = rows.key;
    if (space === GROUPS) return groupRow(this.#readGroup());
    if (space === CONSUMERS) {
      return msHigh === BY_NUMBER ? null : consumerRow(msHigh, this.#readConsumer());
    }
    return rows.bytes === 0 ? null : pendingRow(space - PENDING, this.#readPending(rows));
  }

  // ---- pending entries --------------------------------------------------------------------------

  /** Returns the number of pending entries of the group or consumer with this number. */
  pendingCount(number: number): number {
    to.at(PENDING + number + 1, FIRST);
    return this.rows.countBetween(from.at(PENDING + number, FIRST), to);
  }

  /** Returns a group's least pending ID, or null. */
  firstPending(group: number): StreamId | null {
    const { rows } = this, exists = rows.seek(from.at(PENDING + group, FIRST));
    return exists && rows.key.space === PENDING + group ? rows.key.clone() : null;
  }

  /** Returns a group's greatest pending ID, or null. */
  lastPending(group: number): StreamId | null {
    const { rows } = this, exists = rows.seekLast(to.at(PENDING + group, LAST));
    return exists && rows.key.space === PENDING + group ? rows.key.clone() : null;
  }

  /** Returns a group's pending entry with this ID, or null. */
  findPending(group: number, id: StreamId): Pending | null {
    const { rows } = this;
    return rows.find(from.at(PENDING + group, id)) ? this.#readPending(rows) : null;
  }

  #readPending({ bank, word, key }: RowTree): Pending {
    const { i32, view } = bank;
    return {
      id: key.clone(),
      consumer: i32[word] >>> 0,
      deliveries: i32[word + 1] >>> 0,
      deliveredAtMs: view.getFloat64((word + 2) * 4, true),
    };
  }

  /** Returns a group's pending entries in ID order, or only those of `consumer` if it is not 0. */
  pending(
    group: number,
    consumer = 0,
    { first = FIRST, last = LAST, countMax = Infinity, untilMs = Infinity }: PendingRange = {},
  ): Pending[] {
    const { rows } = this, { key } = rows, details = this.#groupRows, found: Pending[] = [];
    const space = PENDING + (consumer === 0 ? group : consumer);
    if (consumer !== 0) details.open(this.#shard, this.#header, 0);
    let exists = countMax > 0 && rows.seek(from.at(space, first));
    for (; exists; exists = rows.next()) {
      if (key.space !== space || key.compare(last) > 0) break;
      if (consumer !== 0 && !details.find(from.at(PENDING + group, key))) continue;
      const at = consumer === 0 ? rows : details, { i32, view } = at.bank;
      const isRecent = view.getFloat64((at.word + 2) * 4, true) > untilMs;
      if (isRecent && i32[at.word] !== NO_CONSUMER) continue;
      if (found.push(this.#readPending(at)) >= countMax) break;
    }
    return found;
  }

  /** Creates an `IdleIndex` for a group with many pending entries. Returns false if it has few. */
  #indexIdle(group: number): boolean {
    if (this.pendingCount(group) <= SCANNED_PENDING_MAX) return false;
    this.#shard.i32[this.#header + this.indexedWord] = 1;
    this.#idle.create(group, this.pending(group));
    return true;
  }

  /**
   * Returns up to `countMax` entries that `accepts` selects: the released ones, and then those
   * delivered up to `untilMs`. Both are ordered by delivery time. `accepts` may move the cursor.
   * With `mayIndex`, which requires the write lock, an index is created if that is worthwhile.
   */
  idle(
    group: number,
    untilMs: number,
    countMax: number,
    accepts: (id: StreamId) => boolean,
    mayIndex = false,
  ): Pending[] {
    const found: Pending[] = [], index = this.#idle;
    const visit = (id: StreamId) =>
      !accepts(id) || found.push(this.findPending(group, id)!) < countMax;
    if (this.#mayHaveIndex && index.forEach(group, untilMs, visit)) return found;
    if (mayIndex && this.#indexIdle(group) && index.forEach(group, untilMs, visit)) return found;
    const due = this.pending(group, 0, { untilMs });
    for (const pending of due.length < 2 ? due : due.sort(compareIdle)) {
      if (accepts(pending.id) && found.push(pending) >= countMax) break;
    }
    return found;
  }

  /** Inserts or updates a pending entry. Returns false and changes nothing if out of memory. */
  putPending(group: number, pending: Pending): boolean {
    const { id, consumer, deliveries, deliveredAtMs } = pending;
    const { rows } = this, before = this.findPending(group, id);
    const isNewOwner = before === null || before.consumer !== consumer;
    const isOwned = consumer !== NO_CONSUMER;
    if (isNewOwner && isOwned && !rows.put(to.at(PENDING + consumer, id), 0)) return false;
    const isAtRow = before !== null && !(isNewOwner && isOwned);
    if (!isAtRow && !rows.put(to.at(PENDING + group, id), PENDING_BYTES)) {
      if (isOwned) rows.removeOne(from.at(PENDING + consumer, id));
      return false;
    }
    const { i32, view } = rows.bank, { word } = rows;
    i32[word] = consumer;
    i32[word + 1] = Math.min(deliveries, DELIVERIES_MAX);
    view.setFloat64((word + 2) * 4, deliveredAtMs, true);
    if (isNewOwner && before !== null) this.#removeOwner(before);
    if (this.#mayHaveIndex) this.#idle.update(group, before, pending);
    return true;
  }

  /** Removes a pending entry. Returns false if it was not pending. */
  removePending(group: number, id: StreamId): boolean {
    const before = this.findPending(group, id), { rows } = this;
    if (before === null) return false;
    rows.removeCurrent();
    this.#removeOwner(before);
    if (this.#mayHaveIndex) this.#idle.update(group, before, null);
    return true;
  }

  #removeOwner({ consumer, id }: Pending): void {
    if (consumer !== NO_CONSUMER) this.rows.removeOne(from.at(PENDING + consumer, id));
  }
}

/** Sets `key` to the row of a group or consumer. */
function setNamedKey(
  key: RowKey,
  space: number,
  group: number,
  hash: number,
  number: number,
): RowKey {
  key.space = space;
  key.piece = 0;
  key.set(group, hash, 0, number);
  return key;
}

/**
 * Returns the key of the row that maps a consumer's number to its name hash. The result is the
 * shared object `from`, which is overwritten.
 */
function numberRow(number: number): RowKey {
  return setNamedKey(from, CONSUMERS, BY_NUMBER, number, 0);
}

/** Returns the FNV-1a hash of a name. Names with the same hash are in adjacent rows. */
function hashName(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x811c9dc5;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ bytes[at], 0x01000193);
  return hash >>> 0;
}

function bytesEqual(u8: Uint8Array, at: number, bytes: Uint8Array, start: number, end: number) {
  for (; start < end; start++, at++) if (u8[at] !== bytes[start]) return false;
  return true;
}

function compareIdle(a: Pending, b: Pending): number {
  return Number(b.consumer === NO_CONSUMER) - Number(a.consumer === NO_CONSUMER) ||
    a.deliveredAtMs - b.deliveredAtMs;
}
