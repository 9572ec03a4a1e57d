// Notifies a node's workers when the cluster thread changes a key on which clients are blocked.
import type { ChangeEvent, ChangeListener, Store } from "../../store/store.ts";

export interface BlockedKeyTarget {
  wake(key: Uint8Array, database: number): void;
  /** A database was flushed or swapped, which may concern any blocked client. */
  wakeAll(): void;
}

export class BlockedKeyNotifier implements ChangeListener {
  readonly #store: Store;
  readonly #target: BlockedKeyTarget;
  /**
   * The pending notifications, one per key. They are sent in a microtask, so a woken client sees
   * all changes made until then.
   */
  readonly #due = new Map<string, () => void>();

  constructor(store: Store, target: BlockedKeyTarget) {
    this.#store = store;
    this.#target = target;
  }

  mayWant(shard: number, hash: number): boolean {
    return this.#store.waits.mayAwait(this.#store.shards[shard]!, hash);
  }

  changed(_event: ChangeEvent, database: number, bytes: Uint8Array, hash: number | null): void {
    if (hash === null || !this.mayWant(this.#store.shardOf(hash).number, hash)) return;
    const key = bytes.slice();
    this.#defer(`${database} ${key.toBase64()}`, () => this.#target.wake(key, database));
  }

  left(shard: number, hash: number): void {
    if (this.mayWant(shard, hash)) this.replaced();
  }

  replaced(): void {
    if (this.#store.watchCount() > 0) this.#defer("", () => this.#target.wakeAll());
  }

  unlocked(): void {}

  #defer(name: string, notify: () => void): void {
    const due = this.#due;
    if (due.size === 0) {
      queueMicrotask(() => {
        for (const each of due.values()) each();
        due.clear();
      });
    }
    due.set(name, notify);
  }
}
