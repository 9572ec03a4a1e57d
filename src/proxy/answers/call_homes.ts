// The table in shared memory through which equal requests on all workers meet in one of them.
//
// A key's hash selects a word, which holds a worker and a count of users. The first user makes its
// own worker the home. A request therefore leaves its worker only to join a call, or if two keys
// collide.

const COUNT_BITS = 22, COUNT_MASK = 2 ** COUNT_BITS - 1;

export class CallHomes {
  readonly #words: Int32Array;

  constructor(memory: SharedArrayBuffer, readonly workerIndex: number) {
    this.#words = new Int32Array(memory);
  }

  /** Returns the key's worker, which stays the same until any worker has called `leave()`. */
  enter(key: string): number {
    for (const index = this.#indexOf(key);;) {
      const old = Atomics.load(this.#words, index);
      const word = ((old & COUNT_MASK) === 0 ? this.workerIndex << COUNT_BITS : old) + 1;
      if (Atomics.compareExchange(this.#words, index, old, word) === old) {
        return word >>> COUNT_BITS;
      }
    }
  }

  leave(key: string): void {
    Atomics.sub(this.#words, this.#indexOf(key), 1);
  }

  #indexOf(key: string): number {
    return parseInt(key.slice(-6), 16) % this.#words.length;
  }
}
