// Tells a replica's workers which keys the log has changed while clients keep copies of some. It knows neither the clients nor
// how their workers are reached.
import { listBytes } from "../../bytes/listed_bytes.ts";

/** More changes count as one of all keys. */
const WAITING_BYTES_MAX = 2 ** 20;
const ALL = new Uint8Array(0);

export interface CopyFollowerOptions {
  /** Whether any client of this node keeps copies. */
  hasCopies(): boolean;
  /** A list of keys; empty: all keys. False: it could not be sent. */
  send(keys: Uint8Array): Promise<boolean>;
}

export class CopyFollower {
  readonly #options: CopyFollowerOptions;
  #keys: Uint8Array[] = [];
  #waitingBytes = 0;
  #areAll = false;
  #isSending = false;

  constructor(options: CopyFollowerOptions) {
    this.#options = options;
  }

  isWaiting(): boolean {
    return this.#options.hasCopies();
  }

  changed(_database: number, view: DataView, start: number, end: number): void {
    if (this.#areAll || !this.isWaiting()) return;
    this.#waitingBytes += end - start;
    if (this.#waitingBytes > WAITING_BYTES_MAX) return this.replaced();
    this.#keys.push(new Uint8Array(view.buffer, view.byteOffset + start, end - start).slice());
    void this.#sendAll();
  }

  /** All keys are gone at once, or others. */
  replaced(): void {
    if (!this.isWaiting()) return;
    this.#areAll = true;
    void this.#sendAll();
  }

  async #sendAll(): Promise<void> {
    if (this.#isSending) return;
    this.#isSending = true;
    // What comes in the same turn goes along.
    await Promise.resolve();
    while (this.#areAll || this.#keys.length > 0) {
      const message = this.#areAll ? ALL : listBytes(this.#keys);
      this.#areAll = false;
      this.#keys = [];
      this.#waitingBytes = 0;
      // Without a message the copy would stay for good.
      if (!await this.#options.send(message)) this.#areAll = true;
    }
    this.#isSending = false;
  }
}
