// A look ahead in the WAL, which finds the expired keys and fields that a later record still needs.
//
// A key that has expired by now can matter again only if a later effect gives it an expiry time in
// the future, or none. The same holds for a hash field. A hash whose fields have all expired must
// also stay if it gains a live field, because replay skips changes to a missing key. The source of a
// rename stays whole, because such effects may follow under its new name.
//
// A table of fixed size holds the last record with such an effect, in two slots for each name. Like
// a Bloom filter, it errs only towards keeping a key, which is then deleted after the last record.
import { KEY_BYTES_BOUND } from "../config/flags.ts";
import { type FieldTest, isOutsideName, type Store, type SweepFilter } from "../store/store.ts";
import {
  EFFECT_KINDS,
  EXPIRE_FIELDS,
  EXPIRY,
  PUT,
  PUT_SOFT,
  RENAME,
  SET_HASHES,
} from "../wal/effect_kinds.ts";
import type { BlockReader } from "../wal/encoding/block_reader.ts";
import { visitRows } from "../wal/encoding/block_rows.ts";
import { EffectReader } from "../wal/encoding/effect_reader.ts";
import { ElementReader } from "../wal/encoding/element_reader.ts";
import type { RecordTarget } from "../wal/files/frame_records.ts";
import { LongNames } from "./long_names.ts";

/** 2^32 divided by the golden ratio. Multiplying a hash by it gives a second one. */
const REHASH = 0x9e3779b1;
/** Turns a key's hash into the one under which its renames are listed. */
const RENAMED = 0x5555_5555;

export class TtlExtensions implements RecordTarget, SweepFilter {
  readonly skipsSnapshot = true;
  /** The last record that replay has applied. Only later records count. */
  appliedSequence: number;

  readonly #store: Store;
  readonly #nowMs: number;
  /** Sequence numbers, relative to `#baseSequence`. */
  readonly #table: Uint32Array;
  readonly #baseSequence: number;
  readonly #longNames = new LongNames(KEY_BYTES_BOUND);
  #bytes: Uint8Array = new Uint8Array(0);
  #reader = new EffectReader(this.#bytes);
  #fields = new ElementReader(this.#bytes);
  /** The key of the last put in this frame. The database is −1 if there is none. */
  readonly #put = { database: -1, start: 0, end: 0 };

  constructor(store: Store, nowMs: number, appliedSequence: number, tableBytes: number) {
    this.#store = store;
    this.#nowMs = nowMs;
    this.#baseSequence = this.appliedSequence = appliedSequence;
    this.#table = new Uint32Array(tableBytes >>> 2);
  }

  take(
    bytes: Uint8Array,
    view: DataView,
    start: number,
    end: number,
    sequence: number,
  ): string | null {
    if (sequence <= this.#baseSequence) return null;
    if (bytes !== this.#bytes) {
      this.#bytes = bytes;
      this.#reader = new EffectReader(bytes);
      this.#fields = new ElementReader(bytes);
    }
    const reader = this.#reader, put = this.#put;
    for (let at = start; at < end;) {
      at = reader.next(at, end);
      if (at < 0) return reader.error;
      if (reader.kind === PUT || reader.kind === PUT_SOFT) {
        put.database = reader.database;
        put.start = reader.keyStart;
        put.end = reader.keyEnd;
      } else if (reader.kind === RENAME) this.#add(this.#keyHash(view) ^ RENAMED, sequence);
      else if (reader.kind === SET_HASHES) {
        visitRows(bytes, reader, (block) => this.#addRow(block, sequence));
      } else if (!this.#followsPut()) this.#addEffect(view, sequence);
    }
    return null;
  }

  endFrame(): null {
    this.#put.database = -1;
    return null;
  }

  keepsKey(hash: number): boolean {
    return this.#isAhead(hash) || this.#isAhead(hash ^ RENAMED);
  }

  keptFields(hash: number): FieldTest {
    if (this.#isAhead(hash ^ RENAMED)) return () => true;
    let needsField = this.#isAhead(~hash);
    return (view, start, end) => {
      const isKept = needsField || this.#isAhead(this.#fieldHash(hash, view, start, end));
      needsField = false;
      return isKept;
    };
  }

  /**
   * Whether the effect's key was just stored, as with EXPIRE after HSET. The effect then needs no
   * older value, and nothing expires within a frame.
   */
  #followsPut(): boolean {
    const { database, keyStart, keyEnd } = this.#reader, put = this.#put, bytes = this.#bytes;
    if (database !== put.database || keyEnd - keyStart !== put.end - put.start) return false;
    for (let i = keyEnd - keyStart - 1; i >= 0; i--) {
      if (bytes[keyStart + i] !== bytes[put.start + i]) return false;
    }
    return true;
  }

  #addEffect(view: DataView, sequence: number): void {
    const reader = this.#reader, { parts, elements } = EFFECT_KINDS[reader.kind]!;
    if ((parts & EXPIRY) !== 0 && this.#isLive(reader)) this.#add(this.#keyHash(view), sequence);
    if (elements?.hasExpiry !== true) return;
    const fields = this.#fields, hash = this.#keyHash(view);
    fields.begin(elements, reader.valueStart, reader.valueEnd);
    for (let i = 0; i < reader.elementCount; i++) {
      fields.next();
      if (!this.#isLive(fields)) continue;
      this.#add(~hash, sequence);
      if (reader.kind !== EXPIRE_FIELDS) return;
      this.#add(this.#fieldHash(hash, view, fields.nameStart, fields.nameEnd), sequence);
    }
  }

  /** A merge counts as setting live fields, and as an extension if it has an expiry time. */
  #addRow({ merges, view, keyStart, keyEnd, expiresAtMs }: BlockReader, sequence: number): void {
    if (!merges) return;
    const hash = this.#store.hash(view, keyStart, keyEnd, this.#reader.database);
    if (expiresAtMs > this.#nowMs) this.#add(hash, sequence);
    this.#add(~hash, sequence);
  }

  #isLive({ expiresAtMs }: { readonly expiresAtMs: number }): boolean {
    return expiresAtMs === 0 || expiresAtMs > this.#nowMs;
  }

  #keyHash(view: DataView): number {
    const { database, keyStart: start, keyEnd: end } = this.#reader;
    if (end - start <= KEY_BYTES_BOUND) return this.#store.hash(view, start, end, database);
    const short = this.#longNames.shortenKey(database, this.#bytes.subarray(start, end));
    return this.#store.hash(short.view, short.start, short.end, database);
  }

  #fieldHash(keyHash: number, view: DataView, start: number, end: number): number {
    const nameHash = isOutsideName(end - start)
      ? end - start
      : this.#store.hash(view, start, end, 0);
    return (keyHash + nameHash) | 0;
  }

  #add(hash: number, sequence: number): void {
    const table = this.#table;
    table[this.#slotOf(hash)] = table[this.#slotOf(Math.imul(hash, REHASH))] = sequence -
      this.#baseSequence;
  }

  #isAhead(hash: number): boolean {
    const table = this.#table, applied = this.appliedSequence - this.#baseSequence;
    return table[this.#slotOf(hash)] > applied &&
      table[this.#slotOf(Math.imul(hash, REHASH))] > applied;
  }

  #slotOf(hash: number): number {
    return (hash >>> 1) % this.#table.length;
  }
}
