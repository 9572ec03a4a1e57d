// Keeps one thread's views of the search indexes in step with the definitions in the store. It
// decodes only the definitions that have changed.
import { type Store, StringTableCursor } from "../store/store.ts";
import { decodeDefinition, type IndexDefinition } from "./definition.ts";
import { IndexDirectory } from "./index_directory.ts";
import { IndexHeap } from "./memory/index_heap.ts";
import type { IndexMemory } from "./memory/index_memory.ts";
import { releaseSlot, SearchIndex } from "./search_index.ts";

interface LoadedIndex {
  readonly database: number;
  readonly name: string;
  readonly definition: IndexDefinition;
  /** Null while the index has no slot. */
  index: SearchIndex | null;
}

export class IndexLoader {
  readonly #store: Store;
  readonly #memory: IndexMemory;
  readonly #cursor = new StringTableCursor();
  /** The definitions by database and name, the oldest first. */
  #loaded = new Map<string, LoadedIndex>();

  constructor(store: Store, memory: IndexMemory) {
    this.#store = store;
    this.#memory = memory;
  }

  /** Returns the current indexes, and frees the memory of dropped ones. */
  load(): IndexDirectory {
    const { account } = this.#store;
    const memory = this.#memory;
    // Read the slots before the definitions. In the other order, an index that is created in
    // between would have a slot but no definition, and would be taken for a dropped one.
    const slots = memory.slots();
    this.#readChanges();
    const all = [...this.#loaded.values()];
    const ids = new Set(all.map(({ definition }) => definition.id));
    for (const { slot, id, epoch } of slots) {
      if (!ids.has(id)) releaseSlot(new IndexHeap(memory, slot, account), epoch);
    }
    for (const loaded of all) {
      if (loaded.index?.exists) continue;
      const { database, name, definition } = loaded;
      const slot = memory.slotOf(definition.id);
      loaded.index = slot === 0
        ? null
        : new SearchIndex(database, name, definition, memory, slot, account);
    }
    return new IndexDirectory(all.map(({ index }) => index).filter((index) => index !== null));
  }

  #readChanges(): void {
    const { changes, isComplete } = this.#store.searches.changesSince(this.#cursor);
    const before = this.#loaded;
    if (isComplete) this.#loaded = new Map();
    for (const { database, name, text } of changes) {
      const key = `${database} ${name}`;
      const old = before.get(key);
      this.#loaded.delete(key);
      if (text === null) continue;
      const definition = decodeDefinition(text);
      const isSame = old !== undefined &&
        JSON.stringify(old.definition) === JSON.stringify(definition);
      this.#loaded.set(key, isSame ? old : { database, name, definition, index: null });
    }
  }
}
