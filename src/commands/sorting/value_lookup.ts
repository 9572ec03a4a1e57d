// Looks up the values of SORT's BY and GET patterns, taking the read lock for each.
import { decompressValue } from "../../bytes/value_codec.ts";
import { WORD_PADDING_BYTES } from "../../limits.ts";
import {
  compressed,
  type DiskReference,
  diskReferences,
  type Hash,
  type KeyRange,
  record,
  type Store,
  stringValue,
  TYPE_HASH,
  TYPE_STRING,
} from "../../store/store.ts";
import type { ValueReader } from "../../disk_cache/value_reader.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { KeyPattern } from "./key_pattern.ts";
import type { ValueTexts } from "./value_texts.ts";

const KEY_BYTES_START = 256;

export class ValueLookup {
  hits = 0;
  misses = 0;
  readonly #hash: Hash;
  #onDisk: DiskReference | null = null;
  #bytes = new Uint8Array(KEY_BYTES_START);
  #view = new DataView(this.#bytes.buffer);

  /** `stamp` is the access stamp to record, for eviction, on the keys that are read. */
  constructor(
    readonly store: Store,
    readonly database: number,
    readonly nowMs: number,
    readonly stamp: number,
    /** The disk cache's reader. If it is null, values on disk count as missing. */
    readonly diskReader: ValueReader | null,
  ) {
    this.#hash = store.createHash();
  }

  /** Appends the pattern's value for element `index` to `found`, or a missing value. */
  add(pattern: KeyPattern, elements: ValueTexts, index: number, found: ValueTexts): void {
    const { bytes } = elements, start = elements.startOf(index), end = elements.endOf(index);
    if (pattern.isElement) return found.append(bytes, start, end);
    if (pattern.key === null) return found.addAbsent();
    const { prefix, suffix } = pattern.key, field = pattern.field ?? suffix.subarray(0, 0);
    // The buffer holds the key, then padding, then the field name at a word boundary.
    const elementAt = prefix.length, suffixAt = elementAt + end - start;
    const keyEnd = suffixAt + suffix.length, fieldAt = (keyEnd + WORD_PADDING_BYTES) & ~3;
    this.#ensureCapacity(fieldAt + field.length + WORD_PADDING_BYTES);
    this.#bytes.set(prefix);
    this.#bytes.set(bytes.subarray(start, end), elementAt);
    this.#bytes.set(suffix, suffixAt);
    this.#bytes.set(field, fieldAt);
    this.#addValue(keyEnd, pattern.field === null ? -1 : fieldAt, fieldAt + field.length, found);
  }

  /** Whether the last `add()` has found a value on disk, and must be completed with `addFromDisk()`. */
  get isOnDisk(): boolean {
    return this.#onDisk !== null;
  }

  *addFromDisk(found: ValueTexts): WaitingWork {
    const reading = this.diskReader?.readForWork(this.#onDisk!);
    this.#onDisk = null;
    const bytes = reading === undefined ? null : yield* reading;
    if (bytes === null) found.addAbsent();
    else found.append(bytes, 0, bytes.length);
  }

  #ensureCapacity(bytes: number): void {
    if (bytes <= this.#bytes.length) return;
    this.#bytes = new Uint8Array(bytes * 2);
    this.#view = new DataView(this.#bytes.buffer);
  }

  /**
   * Appends a value to `found`. The key is the buffer's first `keyEnd` bytes. The field name is at
   * `[fieldAt, fieldEnd)`, and a `fieldAt` of -1 reads the key as a string.
   */
  #addValue(keyEnd: number, fieldAt: number, fieldEnd: number, found: ValueTexts): void {
    const { store, database, nowMs } = this, view = this.#view;
    const hash = store.hash(view, 0, keyEnd, database), shard = store.shardOf(hash);
    const key: KeyRange = { hash, database, view, start: 0, end: keyEnd, slotHint: 0 };
    let stored: Uint8Array | null = null;
    store.lockRead(shard);
    const ref = store.find(shard, key, nowMs, this.stamp);
    if (ref === 0) this.misses++;
    else this.hits++;
    const type = ref === 0 ? 0 : record.typeOf(shard, ref);
    if (fieldAt >= 0) {
      const values = this.#hash;
      if (type === TYPE_HASH) values.open(shard, ref, nowMs);
      if (type !== TYPE_HASH || !values.find(view, fieldAt, fieldEnd)) found.addAbsent();
      else if (values.location.isOutside) {
        found.addPieces(values.outsideValue(), values.lengthBytes);
      } else {
        const start = values.location.valueWord * 4;
        found.append(shard.u8, start, start + values.lengthBytes);
      }
    } else if (ref === 0 || type !== TYPE_STRING) found.addAbsent();
    else if (record.isOnDisk(shard, ref)) this.#onDisk = diskReferences.referenceOf(shard, ref);
    else if (record.isCompressed(shard, ref)) stored = compressed.storedCopy(shard, ref);
    else {
      const value = stringValue(shard, ref);
      found.addPieces(value, value.lengthBytes);
    }
    store.unlockRead(shard);
    if (stored === null) return;
    const plain = decompressValue(stored);
    if (plain === null) found.addAbsent();
    else found.append(plain, 0, plain.length);
  }
}
