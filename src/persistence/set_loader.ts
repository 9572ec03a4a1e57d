// Replay of effects on sets. As in hashes, the last member is marked as expired instead of being
// removed.
import { INTEGER_BYTES_MAX, parseBigInteger } from "../bytes/number_format.ts";
import {
  type Hash,
  type KeyRange,
  type MemberSet,
  type Shard,
  type Store,
  TYPE_SET,
} from "../store/store.ts";
import { REMOVE_FIELDS } from "../wal/effect_kinds.ts";
import type { EffectReader } from "../wal/encoding/effect_reader.ts";
import type { ElementReader } from "../wal/encoding/element_reader.ts";
import { CollectionLoader, LONG_AGO_MS, NO_EXPIRY } from "./collection_loader.ts";
import { HashBuilder } from "./hash_builder.ts";

export class SetLoader extends CollectionLoader<MemberSet> {
  readonly #hash: Hash;

  constructor(store: Store) {
    super(store, TYPE_SET, store.createSet(), "a set");
    this.#hash = store.createHash(TYPE_SET);
  }

  protected override prepare(reader: EffectReader, shard: Shard, key: KeyRange): boolean {
    const members = this.elementsOf(reader), { bytes, value: set } = this;
    let words = 0, areIntegers = true;
    for (let i = 0; i < reader.elementCount; i++) {
      members.next();
      const { nameStart, nameEnd } = members, nameBytes = nameEnd - nameStart;
      words += set.wordsFor(nameBytes);
      areIntegers &&= nameBytes <= INTEGER_BYTES_MAX &&
        parseBigInteger(bytes, nameStart, nameEnd) !== null;
    }
    const { elementCount, expiresAtMs } = reader;
    return set.prepare(shard, key, elementCount, words, areIntegers, expiresAtMs, NO_EXPIRY);
  }

  protected override build(
    reader: EffectReader,
    shard: Shard,
    key: KeyRange,
    stamp: number,
  ): boolean {
    return new HashBuilder(this.#hash, reader, this.bytes, this.view).build(shard, key, stamp);
  }

  protected override apply(kind: number, { nameStart, nameEnd }: ElementReader): string | null {
    const { bytes, view, value: set } = this;
    let isStored = true;
    if (kind !== REMOVE_FIELDS) isStored = set.add(bytes, view, nameStart, nameEnd) >= 0;
    else if (set.count > 1) set.remove(bytes, view, nameStart, nameEnd);
    else if (set.has(bytes, view, nameStart, nameEnd)) {
      isStored = set.expire(view, nameStart, nameEnd, LONG_AGO_MS);
    }
    return isStored ? null : this.noMemory;
  }
}
