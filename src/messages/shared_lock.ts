// A mutex in shared memory, for critical sections of a few microseconds.
const SPINS_MAX = 1000;
const WAIT_MS = 100;

export class SharedLock {
  readonly #words: Int32Array;
  readonly #index: number;

  constructor(words: Int32Array, index: number) {
    this.#words = words;
    this.#index = index;
  }

  locked(use: () => void): void {
    const words = this.#words, index = this.#index;
    // Spin first, because sleeping and being woken takes longer than the lock is held.
    for (let spins = 0; Atomics.compareExchange(words, index, 0, 1) !== 0; spins++) {
      if (spins > SPINS_MAX) Atomics.wait(words, index, 1, WAIT_MS);
    }
    try {
      use();
    } finally {
      Atomics.store(words, index, 0);
      Atomics.notify(words, index, 1);
    }
  }
}
