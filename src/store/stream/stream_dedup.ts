// The messages that producers have recently added to a stream, for XADD IDMP.
//
// They are rows of the stream's tree, in the space of the groups and after them. The first word of
// a row's ID selects its kind:
//   1               the settings and counters
//   2               by sequence: the entry's ID, the producer's length, producer and message
//   2^30 + digest   by a 126-bit digest of producer and message: the record's sequence
//   2^31 + digest   by a 63-bit digest of the producer, then by sequence: no content
// The last two are indexes and are not logged. Producers whose digests collide only share their
// limit of records.
import { pooledCopy } from "../../bytes/pooled_arrays.ts";
import { StreamId } from "../../bytes/stream_id.ts";
import { WORD_PADDING_BYTES } from "../../limits.ts";
import { hashKey } from "../key_hash.ts";
import type { DedupRecord, DedupState } from "./group_state.ts";
import { readId, RowKey, writeId } from "./row_key.ts";
import { dedupRecordRow, dedupStateRow, type StreamRow } from "./row_text.ts";
import { ROW_BYTES_MAX, type RowTree } from "./row_tree.ts";

const SPACE = 1;
const STATE = 1;
const RECORDS = 2;
const BY_MESSAGE = 2 ** 30;
const BY_PRODUCER = 2 ** 31;
const WORD = 2 ** 32;
const STATE_BYTES = 24;
const RECORD_WORDS = 5;
/** The longest producer ID or message ID. Both must fit in one row together. */
export const DEDUP_NAME_BYTES_MAX = (ROW_BYTES_MAX - RECORD_WORDS * 4) >> 1;

const STATE_KEY = keyOf(STATE, 0, 0), FIRST_RECORD = keyOf(RECORDS, 0, 0);
const UNUSED: DedupState = { durationS: 0, recordsMax: 0, added: 0, duplicates: 0 };

/**
 * The buffer for a digest's input: the index of the digest word to compute, the producer ID's
 * length, the producer ID and the message ID.
 */
let joined = new Uint8Array(0), joinedView = new DataView(joined.buffer);
const NAMES_AT = 8, NO_BYTES = new Uint8Array(0);

export class StreamDedup {
  /** `k0` and `k1` are the key of the store's hash function. */
  constructor(readonly rows: RowTree, private readonly k0: number, private readonly k1: number) {}

  get state(): DedupState {
    return this.rows.find(STATE_KEY) ? this.#readState() : UNUSED;
  }

  /**
   * Stores the settings and counters. Returns false if out of memory, which can only happen the
   * first time.
   */
  putState({ durationS, recordsMax, added, duplicates }: DedupState): boolean {
    if (!this.rows.put(STATE_KEY, STATE_BYTES)) return false;
    const { i32, view } = this.rows.bank, { word } = this.rows;
    i32[word] = durationS;
    i32[word + 1] = recordsMax;
    view.setFloat64(word * 4 + 8, added, true);
    view.setFloat64(word * 4 + 16, duplicates, true);
    return true;
  }

  #readState(): DedupState {
    const { i32, view } = this.rows.bank, { word } = this.rows;
    const added = view.getFloat64(word * 4 + 8, true);
    const duplicates = view.getFloat64(word * 4 + 16, true);
    return { durationS: i32[word], recordsMax: i32[word + 1], added, duplicates };
  }

  get hasRecords(): boolean {
    const { rows } = this;
    return rows.seek(FIRST_RECORD) && rows.key.space === SPACE && rows.key.msHigh === RECORDS;
  }

  /** Returns the record of a message, however old it is, or null. */
  find(producer: Uint8Array, message: Uint8Array): DedupRecord | null {
    return this.hasRecords && this.rows.find(this.#messageKey(producer, message))
      ? this.at(this.#readSequence())
      : null;
  }

  at(sequence: number): DedupRecord | null {
    return this.rows.find(keyOf(RECORDS, 0, sequence)) ? this.#readRecord() : null;
  }

  /** Returns those of the oldest `countMax` records whose entry ID `accepts` selects, in order. */
  oldest(
    countMax: number = Infinity,
    accepts: (id: StreamId) => boolean = () => true,
  ): DedupRecord[] {
    const { rows } = this, found: DedupRecord[] = [], id = new StreamId();
    for (let exists = rows.seek(FIRST_RECORD); exists && countMax-- > 0; exists = rows.next()) {
      if (rows.key.space !== SPACE || rows.key.msHigh !== RECORDS) break;
      if (accepts(readId(id, rows.bank.i32, rows.word))) found.push(this.#readRecord());
    }
    return found;
  }

  /**
   * Counts the records that `isLive` accepts, and their producers. It assumes that records expire
   * in the order in which they were added, and takes logarithmic time per producer.
   */
  countLive(isLive: (record: DedupRecord) => boolean): { records: number; producers: number } {
    const { rows } = this, end = rows.countTo(keyOf(RECORDS + 1, 0, 0));
    let low = rows.countTo(FIRST_RECORD), firstLive = Infinity, producers = 0;
    for (let high = end; low < high;) {
      const middle = low + high >>> 1;
      rows.seekRank(middle);
      const record = this.#readRecord();
      if (isLive(record)) high = middle, firstLive = record.sequence;
      else low = middle + 1;
    }
    for (let from = keyOf(BY_PRODUCER, 0, 0); rows.seek(from) && rows.key.space === SPACE;) {
      from = rows.key.cloneRow().setLastOfMs();
      if (rows.seekLast(from) && sequenceOf(rows.key) >= firstLive) producers++;
      if (!from.increment()) break;
    }
    return { records: end - low, producers };
  }

  /** Returns the producer's oldest record if it has more than `recordsMax`, and otherwise null. */
  excess(producer: Uint8Array, recordsMax: number): DedupRecord | null {
    const { rows } = this, first = this.#producerKey(producer, 0);
    const count = rows.countBetween(first, first.cloneRow().setLastOfMs());
    return count > recordsMax && rows.seek(first) ? this.at(sequenceOf(rows.key)) : null;
  }

  /** Stores a record and its two index rows. Returns false and changes nothing if out of memory. */
  put({ sequence, producer, message, id }: DedupRecord): boolean {
    const { rows } = this;
    const recordKey = keyOf(RECORDS, 0, sequence),
      byProducer = this.#producerKey(producer, sequence);
    if (!rows.put(recordKey, RECORD_WORDS * 4 + producer.length + message.length)) return false;
    const { i32, u8 } = rows.bank;
    writeId(id, i32, rows.word);
    i32[rows.word + 4] = producer.length;
    u8.set(producer, (rows.word + RECORD_WORDS) * 4);
    u8.set(message, (rows.word + RECORD_WORDS) * 4 + producer.length);
    if (rows.put(byProducer, 0) && rows.put(this.#messageKey(producer, message), 8)) {
      rows.bank.view.setFloat64(rows.word * 4, sequence, true);
      return true;
    }
    rows.removeOne(byProducer);
    rows.removeOne(recordKey);
    return false;
  }

  remove({ sequence, producer, message }: DedupRecord): void {
    const { rows } = this, byMessage = this.#messageKey(producer, message);
    // A newer record of the same message may have taken over the index row.
    if (rows.find(byMessage) && this.#readSequence() === sequence) rows.removeCurrent();
    rows.removeOne(this.#producerKey(producer, sequence));
    rows.removeOne(keyOf(RECORDS, 0, sequence));
  }

  /** Removes the records with a sequence up to `last`. */
  removeThrough(last: number): void {
    for (let [record] = this.oldest(1); record?.sequence <= last; [record] = this.oldest(1)) {
      this.remove(record);
    }
  }

  /** Whether the current row is a deduplication row. */
  get isAtRow(): boolean {
    return this.rows.key.space === SPACE && this.rows.key.msHigh !== 0;
  }

  /** Returns the current row as it is logged, or null for an index row. */
  readRow(): StreamRow | null {
    const { msHigh } = this.rows.key;
    if (msHigh === STATE) return dedupStateRow(this.#readState());
    return msHigh === RECORDS ? dedupRecordRow(this.#readRecord()) : null;
  }

  #producerKey(producer: Uint8Array, sequence: number): RowKey {
    const length = joinNames(producer, NO_BYTES);
    return keyOf(BY_PRODUCER + (this.#digest(length, 0) >>> 1), this.#digest(length, 1), sequence);
  }

  #messageKey(producer: Uint8Array, message: Uint8Array): RowKey {
    const length = joinNames(producer, message),
      first = BY_MESSAGE + (this.#digest(length, 0) >>> 2);
    return keyOf(0, 0, 0)
      .set(first, this.#digest(length, 1), this.#digest(length, 2), this.#digest(length, 3));
  }

  /**
   * Returns one word of the digest of `joined`. The hash function is keyed, so different leading
   * bytes give independent words, and a client cannot search for a collision.
   */
  #digest(length: number, word: number): number {
    joined[0] = word;
    return hashKey(joinedView, 0, length, this.k0, this.k1, 0) >>> 0;
  }

  #readSequence(): number {
    return this.rows.bank.view.getFloat64(this.rows.word * 4, true);
  }

  #readRecord(): DedupRecord {
    const { word, bytes, key } = this.rows, { i32, u8 } = this.rows.bank;
    const start = (word + RECORD_WORDS) * 4, middle = start + i32[word + 4];
    return {
      sequence: sequenceOf(key),
      id: readId(new StreamId(), i32, word),
      producer: pooledCopy(u8, start, middle),
      message: pooledCopy(u8, middle, word * 4 + bytes),
    };
  }
}

function keyOf(first: number, second: number, sequence: number): RowKey {
  const key = new RowKey().set(first, second, sequence / WORD, sequence);
  key.space = SPACE;
  return key;
}

function sequenceOf({ seqHigh, seqLow }: RowKey): number {
  return seqHigh * WORD + seqLow;
}

/** Writes the producer and message IDs into `joined`, and returns the length used. */
function joinNames(producer: Uint8Array, message: Uint8Array): number {
  const length = NAMES_AT + producer.length + message.length;
  if (length + WORD_PADDING_BYTES > joined.length) {
    joined = new Uint8Array(length + WORD_PADDING_BYTES);
    joinedView = new DataView(joined.buffer);
  }
  joinedView.setUint32(NAMES_AT - 4, producer.length);
  joined.set(producer, NAMES_AT);
  joined.set(message, NAMES_AT + producer.length);
  return length;
}
