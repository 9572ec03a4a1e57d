// The high-water mark of a store's memory, including the blocks that only the WAL or a reader holds.
import type { Account } from "../../../src/store/memory/account.ts";

/** The methods through which the account grows. */
const GROWING_METHODS = ["reserve", "force", "addForLog", "addForClients"] as const;

export class MemoryPeak {
  readonly #account: Account;
  #startBytes: number = 0;
  #peakBytes: number = 0;

  constructor(account: Account) {
    this.#account = account;
    for (const name of GROWING_METHODS) {
      const method: (units: number) => unknown = account[name].bind(account);
      const watched = (units: number): unknown => {
        const result: unknown = method(units);
        this.#peakBytes = Math.max(this.#peakBytes, this.#bytes);
        return result;
      };
      Object.assign(account, { [name]: watched });
    }
  }

  reset(): void {
    this.#startBytes = this.#bytes;
    this.#peakBytes = this.#startBytes;
  }

  /** The most memory since `reset()`, beyond the amount at that time. */
  get extraBytes(): number {
    return this.#peakBytes - this.#startBytes;
  }

  get #bytes(): number {
    return this.#account.usedBytes + this.#account.logBytes + this.#account.clientBytes;
  }
}
