// Replay of effects on sorted sets.
import {
  type KeyRange,
  type Shard,
  type SortedSet,
  type Store,
  TYPE_SORTED_SET,
} from "../store/store.ts";
import { REMOVE_FIELDS } from "../wal/effect_kinds.ts";
import type { EffectReader } from "../wal/encoding/effect_reader.ts";
import type { ElementReader } from "../wal/encoding/element_reader.ts";
import { CollectionLoader } from "./collection_loader.ts";
import { LoggedMembers } from "./logged_members.ts";

export class SortedSetLoader extends CollectionLoader<SortedSet> {
  constructor(store: Store) {
    const set = store.createSortedSet();
    super(store, TYPE_SORTED_SET, set, "a sorted set");
  }

  /** Sizes the new sorted set to hold all the members in one segment. */
  protected override prepare(reader: EffectReader, shard: Shard, key: KeyRange): boolean {
    const members = this.elementsOf(reader), set = this.value, { elementCount } = reader;
    let words = 0, width = 0;
    for (let i = 0; i < elementCount; i++) {
      members.next();
      words += set.wordsFor(members.nameEnd - members.nameStart, 0);
      width = Math.max(width, set.widthFor(members.score));
    }
    words += elementCount * width;
    return set.prepare(shard, key, words, elementCount, reader.expiresAtMs);
  }

  protected override build(
    reader: EffectReader,
    shard: Shard,
    key: KeyRange,
    stamp: number,
  ): boolean {
    const set = this.value;
    const members = new LoggedMembers(this.view, reader.elementCount);
    if (!members.read(this.elementsOf(reader))) return false;
    let order = set.orderByHash(members);
    if (members.dropRepeats(order.collisions())) order = set.orderByHash(members);
    if (!set.prepare(shard, key, 0, members.count, reader.expiresAtMs)) return false;
    const isComplete = set.fill(members, order);
    if (isComplete) set.link(key, stamp);
    else set.discard();
    return isComplete;
  }

  protected override apply(kind: number, { nameStart, nameEnd, score }: ElementReader) {
    const set = this.value, exists = set.find(this.view, nameStart, nameEnd);
    if (kind !== REMOVE_FIELDS) {
      return (exists ? set.setScore(score) : set.add(score)) ? null : this.noMemory;
    }
    if (exists) set.remove();
    return null;
  }
}
