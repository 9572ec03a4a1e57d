// Shrinks the unpublished WAL record of a long script or transaction.
//
// A record is applied atomically, so only the final state of each key matters. If the effects on a
// key are much longer than its current value, they are replaced by one put of that value, or by one
// deletion. A script that rewrites a key a million times thus needs no more memory than the key.
// The shards of all keys in the record must be held, and no command may be running.
import {
  entries,
  type KeyRange,
  record,
  releaseForWal,
  type Shard,
  type Store,
} from "../store/store.ts";
import { EFFECT_KINDS, KEY, LIBRARY, RENAME, SEARCH_INDEX } from "../wal/effect_kinds.ts";
import * as R from "../wal/record.ts";
import type { RingPart } from "../wal/ring.ts";
import type { RecordBuffer } from "./record_buffer.ts";

/** Appends the whole state of a key to the record: its value, or its deletion if `ref` is 0. */
export type KeyLogger = (shard: Shard, ref: number, key: KeyRange) => void;

/**
 * The effects on a key are replaced if their total size is at least this many times the key's
 * memory.
 */
const REDUNDANCY_MIN = 2;

export class RecordCompaction {
  readonly #store: Store;
  readonly #buffer: RecordBuffer;
  readonly #logKey: KeyLogger;
  /**
   * For each effect, its offset and the index of its first part. One extra entry marks the end of
   * the last effect.
   */
  readonly #starts: Uint32Array;
  readonly #firstParts: Uint32Array;
  readonly #isDropped: Uint8Array;

  constructor(store: Store, buffer: RecordBuffer, logKey: KeyLogger) {
    this.#store = store;
    this.#buffer = buffer;
    this.#logKey = logKey;
    let count = 0;
    forEachEffect(buffer, () => count++);
    this.#starts = new Uint32Array(count + 1).fill(buffer.length, count);
    this.#firstParts = new Uint32Array(count + 1).fill(buffer.parts.length, count);
    this.#isDropped = new Uint8Array(count);
    let index = 0;
    forEachEffect(buffer, (start, firstPart) => {
      this.#starts[index] = start;
      this.#firstParts[index++] = firstPart;
    });
  }

  run(): void {
    const pairs = this.#sortedByHash();
    for (let from = 0, to = 0; from < pairs.length; from = to) {
      while (to < pairs.length && pairs[to + 1] === pairs[from + 1]) to += 2;
      if (to - from > 2) this.#replace(pairs.subarray(from, to));
    }
    this.#closeGaps();
  }

  /**
   * Returns pairs of an effect's index and its key's hash, sorted by hash and then by index. Each
   * pair is sorted as one little-endian 64-bit integer.
   */
  #sortedByHash(): Int32Array {
    const pairs = new Int32Array(this.#isDropped.length * 2);
    let count = 0;
    for (let index = 0; index < this.#isDropped.length; index++) {
      const key = this.#keyOf(index);
      if (key === null) continue;
      pairs[count++] = index;
      pairs[count++] = this.#store.hash(key.view, key.start, key.end, key.database);
    }
    new BigUint64Array(pairs.buffer, 0, count / 2).sort();
    return pairs.subarray(0, count);
  }

  /** Returns an effect's key, without its hash, or null if the effect has no key. */
  #keyOf(index: number): KeyRange | null {
    const { bytes, view } = this.#buffer, at = this.#starts[index], kind = bytes[at + 1];
    // These two kinds of effect have a name where the other kinds have a key.
    if (kind === LIBRARY || kind === SEARCH_INDEX) return null;
    if ((EFFECT_KINDS[kind]!.parts & KEY) === 0) return null;
    const start = at + (bytes[at + 3] === R.BIN_8 ? 5 : 6);
    const length = bytes[at + 3] === R.BIN_8 ? bytes[at + 4] : view.getUint16(at + 4);
    return { hash: 0, database: bytes[at + 2], view, start, end: start + length };
  }

  /**
   * Replaces the effects on one key. `pairs` is a run of `#sortedByHash()` with the same hash. If
   * several keys share that hash, only the first is handled.
   */
  #replace(pairs: Int32Array): void {
    const buffer = this.#buffer, key = { ...this.#keyOf(pairs[0])!, hash: pairs[1] };
    const isOnKey = (index: number) => this.#hasKey(index, key);
    let loggedBytes = 0;
    for (let i = 0; i < pairs.length; i += 2) {
      if (!isOnKey(pairs[i])) continue;
      // Another key's value depends on these effects.
      if (buffer.bytes[this.#starts[pairs[i]] + 1] === RENAME) return;
      loggedBytes += this.#lengthOf(pairs[i]);
    }
    const shard = this.#store.shardOf(key.hash), found = entries.findKey(shard, key);
    const ref = found !== 0 && record.isTransient(shard, found) ? 0 : found;
    // Keep the effects on a compressed value, because it cannot be logged whole. Such effects only
    // change its expiry time.
    if (ref !== 0 && record.isEncoded(shard, ref)) return;
    if (ref !== 0 && loggedBytes < REDUNDANCY_MIN * this.#store.bytesOf(shard, ref)) return;
    const { length, totalBytes, parts } = buffer, partCount = parts.length;
    // Copy the key, because logging may reallocate the buffer. Keys are read in whole words.
    const name = buffer.bytes.slice(key.start, key.end + 3);
    const view = new DataView(name.buffer);
    this.#logKey(shard, ref, { ...key, view, start: 0, end: key.end - key.start });
    // Keep the replacement only if it is shorter, so that the record stays within its reservation.
    if (buffer.length > length && buffer.totalBytes - totalBytes < loggedBytes) {
      for (let i = 0; i < pairs.length; i += 2) this.#isDropped[pairs[i]] = +isOnKey(pairs[i]);
    } else {
      buffer.length = length;
      for (const part of parts.splice(partCount)) this.#release(part);
    }
  }

  #hasKey(index: number, { database, start, end }: KeyRange): boolean {
    const other = this.#keyOf(index)!, { bytes } = this.#buffer;
    if (other.database !== database || other.end - other.start !== end - start) return false;
    for (let i = 0; i < end - start; i++) {
      if (bytes[start + i] !== bytes[other.start + i]) return false;
    }
    return true;
  }

  #lengthOf(index: number): number {
    let bytes = this.#starts[index + 1] - this.#starts[index];
    for (let i = this.#firstParts[index]; i < this.#firstParts[index + 1]; i++) {
      bytes += this.#buffer.parts[i].lengthBytes;
    }
    return bytes;
  }

  /** Removes the dropped effects. The replacements follow the last original effect. */
  #closeGaps(): void {
    const buffer = this.#buffer, { bytes, parts } = buffer, kept: RingPart[] = [];
    const count = this.#isDropped.length;
    let length = 0;
    for (let index = 0; index <= count; index++) {
      const start = this.#starts[index], isLast = index === count;
      const end = isLast ? buffer.length : this.#starts[index + 1];
      const endPart = isLast ? parts.length : this.#firstParts[index + 1];
      const isDropped = !isLast && this.#isDropped[index] === 1;
      for (let i = this.#firstParts[index]; i < endPart; i++) {
        if (isDropped) this.#release(parts[i]);
        else kept.push({ ...parts[i], at: parts[i].at - start + length });
      }
      if (isDropped) continue;
      if (length < start) bytes.copyWithin(length, start, end);
      length += end - start;
    }
    buffer.length = length;
    buffer.parts = kept;
  }

  #release(part: RingPart): void {
    this.#buffer.referredBytes -= part.lengthBytes;
    releaseForWal(this.#store.shards[part.shardNumber], part);
  }
}

/** Calls `visit` with the offset of each effect, and the number of parts before it. */
function forEachEffect(
  { bytes, view, length, parts }: RecordBuffer,
  visit: (start: number, firstPart: number) => void,
): void {
  let at = 0, part = 0;
  /** Skips a MessagePack header and the `bin` after it, whose bytes may be partly in blocks. */
  const skipBin = (headerBytes: number, binBytes: number) => {
    at += headerBytes + binBytes;
    while (part < parts.length && parts[part].at < at) at -= parts[part++].lengthBytes;
  };
  while (at < length) {
    visit(at, part);
    for (let items = 1; items > 0; items--) {
      const type = bytes[at];
      if (type === R.BIN_8) skipBin(2, bytes[at + 1]);
      else if (type === R.BIN_16) skipBin(3, view.getUint16(at + 1));
      else if (type === R.BIN_32) skipBin(5, view.getUint32(at + 1));
      else if (type === R.UINT_64 || type === R.FLOAT_64) at += 9;
      else if (type === R.UINT_32) at += 5;
      else if (type === R.ARRAY_16) items += view.getUint16(at + 1), at += 3;
      else if (type === R.ARRAY_32) items += view.getUint32(at + 1), at += 5;
      else if ((type & 0xf0) === R.ARRAY_0) items += type & 0x0f, at++;
      // A small integer or nil.
      else at++;
    }
  }
}
