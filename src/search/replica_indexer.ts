// Updates search indexes for the keys that the replication log or a slot migration changes.
import type { Store } from "../store/store.ts";
import { Searches } from "./searches.ts";

/** Indexes the changes that this thread makes to `store` from now on. */
export function indexReplicatedChanges(store: Store, memory: WebAssembly.Memory | null): void {
  const searches = new Searches({
    store,
    memory,
    // On this path no key expires until the log says so. Queries check the expiry times themselves.
    nowMs: () => 0,
    pause: () => Promise.resolve(),
  });
  store.listeners.add({
    mayWant: () => false,
    changed: () => {},
    // After a flush the same definitions may be loaded again, with other keys. A swapped database
    // keeps its keys, and its indexes with them.
    replaced: (database) => {
      if (database < 0 || store.entryCounts(database).entries === 0) searches.reset(database);
    },
    unlocked: () => {},
  });
}
