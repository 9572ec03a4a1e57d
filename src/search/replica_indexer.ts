// Updates search indexes for the keys that the replication log or a slot migration changes.
import type { Store } from "../store/store.ts";
import { Searches } from "./searches.ts";

/** Indexes the changes that this thread makes to `store` from now on. */
export function indexReplicatedChanges(store: Store, memory: WebAssembly.Memory | null): void {
  const searches = new Searches({
    store,
    memory,
    // Pass time 0, so that no key expires here before the replication log says so. Queries check
    // the expiry times themselves.
    nowMs: () => 0,
    pause: () => Promise.resolve(),
  });
  store.listeners.add({
    mayWant: () => false,
    changed: () => {},
    // Reset the indexes after a flush, because the same definitions may be loaded again with other
    // keys. After SWAPDB a database still has its keys, so its indexes stay valid.
    replaced: (database) => {
      if (database < 0 || store.entryCounts(database).entries === 0) searches.reset(database);
    },
    unlocked: () => {},
  });
}
