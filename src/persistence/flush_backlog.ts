// Replayed flushes, whose keys are freed in the background so that a replica's readers do not wait.
//
// Replay has no memory limit, and the primary may have freed those keys at once. They are therefore
// freed at least as fast as later records need their memory.
import type { Store } from "../store/store.ts";

/** How much more memory than its effect a change is assumed to take. */
const EXPANSION_FACTOR = 4;

export class FlushBacklog {
  readonly #store: Store;
  /** The memory in use at the first flush that is not freed yet, or null if there is none. */
  #filledBytesMax: number | null = null;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Flushes a database, or all databases for −1. */
  flush(database: number): void {
    this.#filledBytesMax ??= this.#filledBytes();
    this.#store.flushLazily(database);
  }

  /** Frees flushed keys for the next effect. The caller holds all shards or none. */
  makeRoom(effectBytes: number): void {
    if (this.#filledBytesMax === null) return;
    const store = this.#store;
    while (store.compactor.hasPendingFrees) {
      if (this.#filledBytes() + effectBytes * EXPANSION_FACTOR <= this.#filledBytesMax) return;
      for (const shard of store.shards) store.compactor.freeBriefly(shard);
    }
    this.#filledBytesMax = null;
  }

  #filledBytes(): number {
    const { pageBytes, freeSlotBytes } = this.#store.totals();
    return pageBytes - freeSlotBytes;
  }
}
