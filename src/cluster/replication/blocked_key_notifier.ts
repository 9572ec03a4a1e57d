// Tells a replica's workers of keys that clients wait for: no command changes entries there, so nobody else would. It knows
// neither the clients nor how their workers are reached.
import type { Store } from "../../store/store.ts";

export class WaitFollower {
  readonly #store: Store;
  readonly #tell: (database: number, key: Uint8Array) => void;
  /** Keys that were told of in this turn of the event loop: who is woken sees all changes by then. */
  readonly #told = new Set<string>();

  constructor(store: Store, tell: (database: number, key: Uint8Array) => void) {
    this.#store = store;
    this.#tell = tell;
  }

  isWaiting(): boolean {
    return this.#store.watchCount() > 0;
  }

  changed(database: number, view: DataView, start: number, end: number): void {
    const store = this.#store, hash = store.hash(view, start, end, database);
    // Without the shard's lock: who waits was entered under it, and has seen this change or is found.
    if (!store.waits.mayAwait(store.shardOf(hash), hash)) return;
    const key = new Uint8Array(view.buffer, view.byteOffset + start, end - start).slice();
    const name = `${database} ${key.toBase64()}`;
    if (this.#told.has(name)) return;
    if (this.#told.size === 0) queueMicrotask(() => this.#told.clear());
    this.#told.add(name);
    this.#tell(database, key);
  }
}
