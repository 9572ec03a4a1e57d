// Sends a node's workers the keys that the cluster thread changes, for client-side caching.
import { joinLengthPrefixed } from "../../bytes/length_prefixed.ts";
import { taggedTableOf } from "../../config/table_prefix.ts";
import type { ChangeEvent, ChangeListener } from "../../store/store.ts";

/** A longer backlog is replaced by an invalidation of all keys. */
const WAITING_BYTES_MAX = 2 ** 20;
const ALL = new Uint8Array(0);

export interface InvalidatorOptions {
  /** Whether any client of this node has tracking enabled. */
  hasTrackingClients(): boolean;
  /** Sends a list of keys, empty for all keys. Resolves to false if that fails. */
  send(keys: Uint8Array): Promise<boolean>;
}

export class TrackingInvalidator implements ChangeListener {
  readonly #options: InvalidatorOptions;
  #keys: Uint8Array[] = [];
  #waitingBytes = 0;
  #invalidatesAll = false;
  #isSending = false;

  constructor(options: InvalidatorOptions) {
    this.#options = options;
  }

  mayWant(): boolean {
    return this.#options.hasTrackingClients();
  }

  changed(_event: ChangeEvent, _database: number, key: Uint8Array): void {
    if (this.#invalidatesAll || !this.mayWant()) return;
    this.#waitingBytes += key.length;
    if (this.#waitingBytes > WAITING_BYTES_MAX) return this.replaced();
    this.#keys.push(key.slice());
    // A client caches a table's rows under its name, and each change of a table writes its manifest.
    const table = taggedTableOf(key);
    if (table !== null) this.#keys.push(table.slice());
    void this.#sendAll();
  }

  /** A database was flushed or swapped. */
  replaced(): void {
    if (!this.mayWant()) return;
    this.#invalidatesAll = true;
    void this.#sendAll();
  }

  unlocked(): void {}

  async #sendAll(): Promise<void> {
    if (this.#isSending) return;
    this.#isSending = true;
    // Batches the changes of this turn of the event loop.
    await Promise.resolve();
    while (this.#invalidatesAll || this.#keys.length > 0) {
      const message = this.#invalidatesAll ? ALL : joinLengthPrefixed(this.#keys);
      this.#invalidatesAll = false;
      this.#keys = [];
      this.#waitingBytes = 0;
      // A lost message would leave cached values stale forever, so invalidate all keys.
      if (!await this.#options.send(message)) this.#invalidatesAll = true;
    }
    this.#isSending = false;
  }
}
