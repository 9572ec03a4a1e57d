// Replay of effects on hashes. A hash cannot be empty, so its last field is marked as expired
// instead of being removed.
import {
  DECLINED,
  FieldPairs,
  type Hash,
  type KeyRange,
  NO_MEMORY,
  type Shard,
  type Store,
  TYPE_HASH,
} from "../store/store.ts";
import { EXPIRE_FIELDS, REMOVE_FIELDS } from "../wal/effect_kinds.ts";
import type { EffectReader } from "../wal/encoding/effect_reader.ts";
import type { ElementReader } from "../wal/encoding/element_reader.ts";
import { CollectionLoader, LONG_AGO_MS, NO_EXPIRY } from "./collection_loader.ts";
import { readPairs } from "./effect_pairs.ts";
import { HashBuilder } from "./hash_builder.ts";

export class HashLoader extends CollectionLoader<Hash> {
  readonly #pairs = new FieldPairs();

  constructor(store: Store) {
    const hash = store.createHash();
    super(store, TYPE_HASH, hash, "a hash");
  }

  protected override prepare(reader: EffectReader, shard: Shard, key: KeyRange): boolean {
    const result = this.#readPairs(reader)
      ? this.value.prepareAll(shard, key, this.#pairs, reader.expiresAtMs, NO_EXPIRY)
      : DECLINED;
    if (result !== DECLINED) return result >= 0;
    const fields = this.elementsOf(reader), hash = this.value, { elementCount } = reader;
    let words = 0;
    for (let i = 0; i < elementCount; i++) {
      fields.next();
      const { nameStart, nameEnd, valueStart, valueEnd, expiresAtMs } = fields;
      words += hash.wordsFor(nameEnd - nameStart, valueEnd - valueStart, expiresAtMs !== 0);
    }
    return hash.prepare(shard, key, words, reader.expiresAtMs, NO_EXPIRY, elementCount);
  }

  protected override build(
    reader: EffectReader,
    shard: Shard,
    key: KeyRange,
    stamp: number,
  ): boolean {
    return new HashBuilder(this.value, reader, this.bytes, this.view).build(shard, key, stamp);
  }

  protected override applyAll(reader: EffectReader, key: KeyRange): string | null {
    const { value: hash } = this;
    // `prepare()` may have stored the fields.
    if (!hash.isLinked) return hash.fieldCount > 0 ? null : super.applyAll(reader, key);
    const hasValues = reader.kind !== REMOVE_FIELDS && reader.kind !== EXPIRE_FIELDS;
    const mayTakeAll = hasValues && hash.isPacked && this.#readPairs(reader);
    const result = mayTakeAll ? hash.setAll(this.#pairs) : DECLINED;
    if (result === NO_MEMORY || result === DECLINED && hasValues && !hash.expand()) {
      return this.noMemory;
    }
    const problem = result === DECLINED ? super.applyAll(reader, key) : null;
    if (!hash.storeTimes()) return this.noMemory;
    hash.settle();
    return problem;
  }

  #readPairs(reader: EffectReader): boolean {
    return readPairs(this.elementsOf(reader), reader.elementCount, this.view, this.#pairs);
  }

  protected override apply(kind: number, element: ElementReader): string | null {
    const { bytes, view, value: hash } = this;
    const { nameStart, nameEnd, valueStart, valueEnd, expiresAtMs } = element;
    let isStored = true;
    if (kind === REMOVE_FIELDS && hash.fieldCount > 1) hash.remove(view, nameStart, nameEnd);
    else if (kind === REMOVE_FIELDS || kind === EXPIRE_FIELDS) {
      const endsAtMs = kind === REMOVE_FIELDS ? LONG_AGO_MS : expiresAtMs;
      isStored = hash.setExpiry(view, nameStart, nameEnd, endsAtMs) >= 0;
    } else {
      isStored = !hash.isLinked && !hash.isLarge && expiresAtMs === 0 &&
          hash.appendShort(view, nameStart, nameEnd, valueStart, valueEnd) ||
        hash.set(view, nameStart, nameEnd, bytes, view, valueStart, valueEnd, expiresAtMs) >= 0;
    }
    return isStored ? null : this.noMemory;
  }
}
