// The high-water mark of a store's pages, including those that only the WAL or a reader holds.
import { PAGE_BYTES } from "../../../src/store/layout.ts";
import type { Banks } from "../../../src/store/memory/bank.ts";

export class MemoryPeak {
  readonly #banks: Banks;
  #freePagesAtStart: number = 0;
  #freePagesMin: number = 0;

  constructor(banks: Banks) {
    this.#banks = banks;
    const take: Banks["take"] = banks.take.bind(banks);
    banks.take = (bank: number): number => {
      const page: number = take(bank);
      this.#freePagesMin = Math.min(this.#freePagesMin, banks.freePages);
      return page;
    };
  }

  reset(): void {
    this.#freePagesAtStart = this.#banks.freePages;
    this.#freePagesMin = this.#freePagesAtStart;
  }

  /** The most memory since `reset()`, beyond the amount at that time. */
  get extraBytes(): number {
    return (this.#freePagesAtStart - this.#freePagesMin) * PAGE_BYTES;
  }
}
