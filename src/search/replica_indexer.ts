// Updates search indexes for keys that the replication log or a slot migration has changed. No
// command runs for those, so the change hook is not called.
import type { KeyRange, Store } from "../store/store.ts";
import { Searches } from "./searches.ts";

export class ReplicaIndexer {
  readonly #store: Store;
  readonly #searches: Searches;

  constructor(store: Store, memory: WebAssembly.Memory | null) {
    this.#store = store;
    this.#searches = new Searches({
      store,
      memory,
      // On this path no key expires until the log says so. Queries check the expiry times
      // themselves.
      nowMs: () => 0,
      pause: () => Promise.resolve(),
    });
    store.listeners.add({
      changed: () => {},
      // A reloaded snapshot may have the same index definitions but different keys.
      replaced: (database) => this.#searches.reset(database),
      unlocked: () => {},
    });
  }

  isWaiting(): boolean {
    return !this.#store.searches.isEmpty;
  }

  dropped({ database, view, start, end }: KeyRange): void {
    this.changed(database, view, start, end);
  }

  changed(database: number, view: DataView, start: number, end: number): void {
    const store = this.#store;
    const key = new Uint8Array(view.buffer, view.byteOffset + start, end - start);
    if (!this.#searches.covers(database, key)) return;
    const shard = store.shardOf(store.hash(view, start, end, database));
    store.lockWrite(shard);
    this.#searches.changed("hset", database, key);
    store.unlockWrite(shard);
  }
}
