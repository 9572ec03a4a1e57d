// Replay of effects on lists.
import { type KeyRange, type List, type Shard, type Store, TYPE_LIST } from "../store/store.ts";
import { MERGE_ELEMENTS, PUT, REMOVE_ELEMENTS } from "../wal/effect_kinds.ts";
import type { EffectReader } from "../wal/encoding/effect_reader.ts";
import type { ElementReader } from "../wal/encoding/element_reader.ts";
import { CollectionLoader } from "./collection_loader.ts";

export class ListLoader extends CollectionLoader<List> {
  constructor(store: Store) {
    super(store, TYPE_LIST, store.createList(), "a list");
  }

  protected override prepare(reader: EffectReader, shard: Shard, key: KeyRange): boolean {
    const bytes = reader.valueEnd - reader.valueStart;
    return this.value.prepare(shard, key, bytes, reader.expiresAtMs, false);
  }

  /** Consecutive numbers at the list's tail, as in a snapshot, are appended without a search. */
  protected override applyAll(reader: EffectReader, key: KeyRange): string | null {
    if (reader.kind !== PUT && reader.kind !== MERGE_ELEMENTS) {
      return super.applyAll(reader, key);
    }
    const elements = this.elementsOf(reader);
    while (this.value.appendRun(elements, this.bytes, this.view)) {
      const problem = this.apply(reader.kind, elements);
      if (problem !== null) return problem;
    }
    return null;
  }

  protected override apply(kind: number, element: ElementReader): string | null {
    const list = this.value, { number, last, nameStart, nameEnd } = element;
    if (kind === REMOVE_ELEMENTS) return list.removeNumbers(number, last) ? null : this.noMemory;
    list.setElement(this.bytes, this.view, nameStart, nameEnd);
    return list.put(number) ? null : this.noMemory;
  }
}
