// Notifies a replica's workers when the log changes a key on which clients are blocked.
import type { Store } from "../../store/store.ts";

export class BlockedKeyNotifier {
  readonly #store: Store;
  readonly #notify: (database: number, key: Uint8Array) => void;
  /**
   * Keys notified in this turn of the event loop. A woken client sees all of the turn's changes.
   */
  readonly #notified = new Set<string>();

  constructor(store: Store, notify: (database: number, key: Uint8Array) => void) {
    this.#store = store;
    this.#notify = notify;
  }

  isWaiting(): boolean {
    return this.#store.watchCount() > 0;
  }

  changed(database: number, view: DataView, start: number, end: number): void {
    const store = this.#store, hash = store.hash(view, start, end, database);
    // No lock is needed. A client blocks under the shard lock, so it has either seen this change or
    // is already registered.
    if (!store.waits.mayAwait(store.shardOf(hash), hash)) return;
    const key = new Uint8Array(view.buffer, view.byteOffset + start, end - start).slice();
    const name = `${database} ${key.toBase64()}`;
    if (this.#notified.has(name)) return;
    if (this.#notified.size === 0) queueMicrotask(() => this.#notified.clear());
    this.#notified.add(name);
    this.#notify(database, key);
  }
}
