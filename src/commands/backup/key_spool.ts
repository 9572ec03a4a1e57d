// The temporary file of a backup, which may hold several versions of a key, and its conversion to an
// RDB file with only the last ones.
//
// The file is a series of passes. A pass has each key at most once, in records of two kinds:
//
//   a key        stripe | database << 24 · flush count · key length · expiry time · value length ·
//                the key · the value, as in a DUMP payload without its footer
//   a stripe     stripe | STRIPE_END << 24
//
// The second kind follows all keys of a stripe that was read again, and invalidates that stripe in
// earlier passes. So the passes are converted from last to first, with one bit per stripe.
import { dataViewOf } from "../../bytes/pooled_arrays.ts";
import { slotOf } from "../../bytes/slots.ts";
import { isTableKey } from "../../config/table_prefix.ts";
import type { RdbFileWriter } from "../../rdb/file_writer.ts";
import { TYPE_STRING } from "../../rdb/payload.ts";
import { RdbReader } from "../../rdb/reader.ts";
import type { SavedIndex } from "../../rdb/saved_index.ts";
import { RdbWriter } from "../../rdb/writer.ts";
import type { Work } from "../../runtime/pacing.ts";
import { type SlotMask, stripeOfHash, StripeSet } from "../../store/store.ts";
import type { ScratchFile } from "../services.ts";
import { DeferredFile } from "./deferred_file.ts";

/** The size of a write or read. A smaller backup needs no file. */
const CHUNK_BYTES = 1_048_576;
const DATABASE_AT = 3;
const FLUSH_COUNT_AT = 4;
const KEY_BYTES_AT = 8;
const EXPIRY_AT = 12;
const VALUE_BYTES_AT = 20;
const HEADER_BYTES = 28;
const STRIPE_END_BYTES = 4;
/** In place of a database: the record ends a stripe, or has an incomplete value. */
const STRIPE_END = 255;
const ABANDONED = 254;

/** What is stored with a key's value. */
export interface SpooledKey {
  readonly name: Uint8Array;
  readonly hash: number;
  /** The store's internal number of the database, and how often it had been flushed. */
  readonly database: number;
  readonly flushCount: number;
  /** In Unix milliseconds, or 0 for never. */
  readonly expiresAtMs: number;
}

/** The state of the server, other than its keys, at the backup's point in time. */
export interface ServerState {
  /** The databases of the backup by their internal numbers, with the numbers that clients use. */
  readonly databases: ReadonlyMap<number, { readonly number: number; readonly flushCount: number }>;
  readonly slots: SlotMask;
  readonly libraries: readonly Uint8Array[];
  readonly indexes: readonly SavedIndex[];
}

/** Selects the keys that are written. */
export interface KeyFilter {
  /** Decides for a key of a table. `read` returns null unless that has a string. */
  writesTableKey(database: number, key: Uint8Array, read: () => Uint8Array | null): boolean;
  readonly writesOtherKeys: boolean;
}

export class KeySpool implements Disposable {
  /** Takes the value of the key that was begun last. */
  readonly writer = new RdbWriter(new Uint8Array(2 * CHUNK_BYTES), (bytes) => this.#defer(bytes));
  readonly #file: DeferredFile;
  #fileBytes = 0;
  readonly #passEnds = [0];
  readonly #header = new Uint8Array(HEADER_BYTES);
  readonly #headerView = dataViewOf(this.#header);
  #keyAt = 0;
  #valueAt = 0;
  /** The bytes that were read last, and their offset. */
  #window: Uint8Array = new Uint8Array(0);
  #windowView = dataViewOf(this.#window);
  #windowAt = 0;

  constructor(openFile: () => ScratchFile) {
    this.#file = new DeferredFile(openFile);
  }

  get length(): number {
    return this.#fileBytes + this.writer.filledBytes;
  }

  beginKey({ name, hash, database, flushCount, expiresAtMs }: SpooledKey): void {
    const view = this.#headerView;
    view.setInt32(0, stripeOfHash(hash) | database << 24, true);
    view.setInt32(FLUSH_COUNT_AT, flushCount, true);
    view.setUint32(KEY_BYTES_AT, name.length, true);
    view.setFloat64(EXPIRY_AT, expiresAtMs, true);
    this.#keyAt = this.length;
    this.writer.raw(this.#header);
    this.writer.raw(name);
    this.#valueAt = this.length;
  }

  /** Ends the key that was begun last. Unless it `isComplete`, it is left out of the backup. */
  endKey(isComplete: boolean): void {
    if (!isComplete) this.#header[DATABASE_AT] = ABANDONED;
    this.#headerView.setFloat64(VALUE_BYTES_AT, this.length - this.#valueAt, true);
    this.overwrite(this.#keyAt, this.#header);
  }

  /** Replaces bytes that the writer has taken in one call. */
  overwrite(at: number, bytes: Uint8Array): void {
    if (at < this.#fileBytes) this.#file.defer(bytes, at);
    else this.writer.overwrite(at - this.#fileBytes, bytes);
  }

  /** Records that this pass has all keys of the stripe. */
  endStripe(stripe: number): void {
    for (let shift = 0; shift < 24; shift += 8) this.writer.byte(stripe >>> shift);
    this.writer.byte(STRIPE_END);
  }

  /** Returns the size of the pass that it ends. */
  endPass(): number {
    const bytes = this.length - this.#passEnds.at(-1)!;
    this.#passEnds.push(this.length);
    return bytes;
  }

  /** Writes to the disk, which the other methods avoid. Call it often, and without a lock. */
  makeRoom(): void {
    this.#file.flush();
    if (this.writer.filledBytes >= CHUNK_BYTES) this.#flush();
  }

  /** Writes out the buffer if there is a file, so that reading needs no further disk space. */
  finish(): void {
    if (this.#fileBytes === 0) this.#setWindow(this.writer.finish(0), 0);
    else this.#flush();
  }

  /** Writes the last version of each selected key. Call it after `finish()`. */
  *writeKeys(to: RdbFileWriter, state: ServerState, filter: KeyFilter): Work {
    const replaced = new StripeSet();
    const ends = this.#passEnds;
    for (let pass = ends.length - 1; pass > 0; pass--) {
      for (let at = ends[pass - 1]; at < ends[pass]; yield null) {
        const start = this.#load(at, STRIPE_END_BYTES);
        const first = this.#windowView.getInt32(start, true);
        if (first >>> 24 === STRIPE_END) {
          replaced.add(stripeOfHash(first));
          at += STRIPE_END_BYTES;
        } else at = yield* this.#writeKey(at, to, state, filter, replaced.has(stripeOfHash(first)));
      }
    }
  }

  [Symbol.dispose](): void {
    this.#file[Symbol.dispose]();
  }

  /** Writes the key of the record at `at` if it is current. Returns the end of the record. */
  *#writeKey(
    at: number,
    to: RdbFileWriter,
    state: ServerState,
    filter: KeyFilter,
    isReplaced: boolean,
  ): Work<number> {
    const start = this.#load(at, HEADER_BYTES);
    const view = this.#windowView;
    const database = state.databases.get(view.getUint8(start + DATABASE_AT));
    const keyBytes = view.getUint32(start + KEY_BYTES_AT, true);
    const expiresAtMs = view.getFloat64(start + EXPIRY_AT, true);
    const valueAt = at + HEADER_BYTES + keyBytes;
    const end = valueAt + view.getFloat64(start + VALUE_BYTES_AT, true);
    if (isReplaced || database?.flushCount !== view.getInt32(start + FLUSH_COUNT_AT, true)) {
      return end;
    }
    const keyStart = this.#load(at + HEADER_BYTES, keyBytes + 1);
    let key = this.#window.subarray(keyStart, keyStart + keyBytes);
    const type = this.#window[keyStart + keyBytes];
    if (state.slots?.[slotOf(key)] === 0) return end;
    if (isTableKey(key, 0, keyBytes)) {
      // Reading the value may move the window.
      key = key.slice();
      const read = (): Uint8Array | null => this.#stringAt(valueAt, end);
      if (!filter.writesTableKey(database.number, key, read)) return end;
    } else if (!filter.writesOtherKeys) return end;
    to.beginEntry(database.number, key, type, expiresAtMs);
    for (let next = valueAt + 1; next < end; next += CHUNK_BYTES) {
      if (next > valueAt + 1) yield null;
      const count = Math.min(CHUNK_BYTES, end - next);
      const from = this.#load(next, count);
      to.append(this.#window, from, from + count);
    }
    return end;
  }

  /** Returns the value `[at, end)` if it is a string. It is valid until the next read. */
  #stringAt(at: number, end: number): Uint8Array | null {
    const typeAt = this.#load(at, 1);
    if (this.#window[typeAt] !== TYPE_STRING) return null;
    const start = this.#load(at, end - at);
    return new RdbReader(this.#windowView, start + 1, start + end - at, Infinity).string();
  }

  /** Brings `count` bytes from offset `at` into the window, and returns their offset there. */
  #load(at: number, count: number): number {
    const offset = at - this.#windowAt;
    if (offset >= 0 && offset + count <= this.#window.length) return offset;
    // The writer is empty by now, so its buffer is free.
    const buffer = this.writer.finish(
      Math.min(Math.max(count, CHUNK_BYTES), this.#fileBytes - at),
    );
    this.#file.read(buffer, at);
    this.#setWindow(buffer, at);
    return 0;
  }

  #setWindow(bytes: Uint8Array, at: number): void {
    this.#window = bytes;
    this.#windowView = dataViewOf(bytes);
    this.#windowAt = at;
  }

  #flush(): void {
    const bytes = this.writer.finish(0);
    this.#file.write(bytes, this.#fileBytes);
    this.#fileBytes += bytes.length;
    this.writer.clear();
  }

  #defer(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#file.defer(bytes, this.#fileBytes);
    this.#fileBytes += bytes.length;
  }
}
