// Looks up the values of SORT's BY and GET patterns. All shards must be locked.
import { dataViewOf, pooledBytes } from "../../bytes/pooled_arrays.ts";
import { WORD_PADDING_BYTES } from "../../limits.ts";
import {
  copyString,
  type DiskReference,
  type Hash,
  type KeyRange,
  record,
  type Store,
  storedBytes,
  TYPE_HASH,
  TYPE_STRING,
} from "../../store/store.ts";
import type { ValueReader } from "../../disk_cache/value_reader.ts";
import { runNow } from "../../runtime/pacing.ts";
import type { LookupSample } from "../context/lookup_sample.ts";
import type { KeyPattern } from "./key_pattern.ts";
import type { ValueTexts } from "./value_texts.ts";

const NO_BYTES = new Uint8Array(0), NO_VIEW = dataViewOf(NO_BYTES);

export class ValueLookup {
  hits = 0;
  misses = 0;
  /** Whether the disk cache has failed to deliver a value that may be intact. */
  hasDiskStalled = false;
  #hash: Hash | null = null;
  #bytes = NO_BYTES;
  #view = NO_VIEW;

  /** `stamp` is the access stamp to record, for eviction, on the keys that are read. */
  constructor(
    readonly store: Store,
    readonly database: number,
    readonly nowMs: number,
    readonly stamp: number,
    readonly diskReader: ValueReader | undefined,
    readonly sample: LookupSample,
  ) {}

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

  /** Blocks the thread until the disk cache has answered. */
  #addFromDisk(reference: DiskReference, found: ValueTexts): void {
    if (this.hasDiskStalled) return found.addAbsent();
    const bytes = new Uint8Array(reference.lengthBytes);
    const failure = runNow(this.diskReader!.readForWork(reference, bytes, false));
    this.hasDiskStalled = failure?.isLost === false;
    addBytes(found, failure === null ? bytes : null);
  }

  #ensureCapacity(bytes: number): void {
    if (bytes <= this.#bytes.length) return;
    this.#bytes = pooledBytes(bytes * 2);
    this.#view = dataViewOf(this.#bytes);
  }

  /**
   * Appends a value to `found`. The key is the buffer's first `keyEnd` bytes. The field name is at
   * `[fieldAt, fieldEnd)`, and a `fieldAt` of -1 reads the key as a string.
   */
  #addValue(keyEnd: number, fieldAt: number, fieldEnd: number, found: ValueTexts): void {
    const { store, database, nowMs } = this, view = this.#view;
    const hash = store.hash(view, 0, keyEnd, database);
    const key: KeyRange = { hash, database, view, start: 0, end: keyEnd, slotHint: 0 };
    const shard = store.shardOf(hash);
    const ref = store.find(shard, key, nowMs, this.stamp);
    if (ref === 0) this.misses++;
    else this.hits++;
    this.sample.note(this.#bytes, 0, keyEnd, ref === 0 ? 0 : 1, ref === 0 ? 1 : 0);
    const type = ref === 0 ? 0 : record.typeOf(shard, ref);
    if (fieldAt >= 0) {
      const values = this.#hash ??= this.store.createHash();
      if (type === TYPE_HASH) values.open(shard, ref, nowMs);
      if (type !== TYPE_HASH || !values.find(view, fieldAt, fieldEnd)) found.addAbsent();
      else if (values.location.isOutside) {
        found.addPieces(values.outsideValue(), values.lengthBytes);
      } else {
        const start = values.valueStart;
        found.append(values.bank.u8, start, start + values.lengthBytes);
      }
    } else if (ref === 0 || type !== TYPE_STRING) found.addAbsent();
    else {
      const value = storedBytes(shard, ref);
      if (value !== null) return found.addPieces(value, value.lengthBytes);
      const copy = copyString(shard, ref);
      if (copy.diskReference === null) addBytes(found, copy.decode());
      else this.#addFromDisk(copy.diskReference, found);
    }
  }
}

/**
 * Appends a value to `found`. If `bytes` is null, the value was unreadable and counts as missing.
 */
function addBytes(found: ValueTexts, bytes: Uint8Array | null): void {
  if (bytes === null) found.addAbsent();
  else found.append(bytes, 0, bytes.length);
}
