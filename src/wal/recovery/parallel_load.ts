// Work distribution for the threads that load one snapshot in parallel. A thread claims a few
// consecutive frames at a time, which is called a turn.
//
// The coordinating thread opens and closes the load, and waits until all helpers have left. A
// thread that hits an error only sets a flag. The coordinator then loads the snapshot alone, hits
// the same error, and reports it in detail.
const STATE = 0;
const NEXT_TURN = 1;
const JOINED_COUNT = 2;
const HAS_ERROR = 3;
const RECORDS = 4;
const KIBIBYTES = 5;
/** The number of shared words needed. */
export const PARALLEL_LOAD_WORDS = 8;

const NOT_OPEN = 0;
const OPEN = 1;
const CLOSED = 2;
const WAIT_MS = 100;

export class ParallelLoad {
  /** `words` is PARALLEL_LOAD_WORDS of shared memory, initially zero. */
  constructor(readonly words: Int32Array) {}

  /** The number of records that all threads have loaded so far. */
  get records(): number {
    return Atomics.load(this.words, RECORDS) >>> 0;
  }

  /** The approximate size of those records. */
  get bytes(): number {
    return (Atomics.load(this.words, KIBIBYTES) >>> 0) * 1024;
  }

  get hasError(): boolean {
    return Atomics.load(this.words, HAS_ERROR) !== 0;
  }

  /** Lets helpers join. */
  open(): void {
    Atomics.store(this.words, STATE, OPEN);
    Atomics.notify(this.words, STATE);
  }

  /** Stops helpers from joining, and blocks until all have left. Calls `onWait` meanwhile. */
  close(onWait?: () => void): void {
    Atomics.store(this.words, STATE, CLOSED);
    Atomics.notify(this.words, STATE);
    for (;;) {
      const joined = Atomics.load(this.words, JOINED_COUNT);
      if (joined === 0) return;
      Atomics.wait(this.words, JOINED_COUNT, joined, WAIT_MS);
      onWait?.();
    }
  }

  /** Waits for the load to open and joins it. Resolves to false if it has already closed. */
  async join(): Promise<boolean> {
    while (Atomics.load(this.words, STATE) === NOT_OPEN) {
      const { value } = Atomics.waitAsync(this.words, STATE, NOT_OPEN);
      await value;
    }
    Atomics.add(this.words, JOINED_COUNT, 1);
    if (Atomics.load(this.words, STATE) === OPEN) return true;
    this.leave();
    return false;
  }

  /** Leaves the load. Every helper that has joined must call it. */
  leave(): void {
    Atomics.sub(this.words, JOINED_COUNT, 1);
    Atomics.notify(this.words, JOINED_COUNT);
  }

  addProgress(records: number, bytes: number): void {
    Atomics.add(this.words, RECORDS, records);
    Atomics.add(this.words, KIBIBYTES, Math.floor(bytes / 1024));
  }

  /** Claims the next turn and returns its number, starting at 0. */
  claimTurn(): number {
    return Atomics.add(this.words, NEXT_TURN, 1);
  }

  flagError(): void {
    Atomics.store(this.words, HAS_ERROR, 1);
  }
}
