// A mutex in shared memory, for critical sections of a few microseconds.
const SPINS_MAX = 1000;
const WAIT_MS = 100;
const FREE = 0;
const HELD = 1;
/** Held, and a thread may be asleep. Only then does unlocking pay for `Atomics.notify()`. */
const CONTENDED = 2;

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
    let spins = 0;
    while (spins < SPINS_MAX && Atomics.compareExchange(words, index, FREE, HELD) !== FREE) spins++;
    if (spins === SPINS_MAX) {
      while (Atomics.exchange(words, index, CONTENDED) !== FREE) {
        Atomics.wait(words, index, CONTENDED, WAIT_MS);
      }
    }
    try {
      use();
    } finally {
      if (Atomics.exchange(words, index, FREE) === CONTENDED) Atomics.notify(words, index, 1);
    }
  }
}
