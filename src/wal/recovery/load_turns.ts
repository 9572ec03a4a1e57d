// Work distribution for the threads that load one snapshot in parallel. Each turn is a range of
// frames.
//
// The coordinating thread opens and closes the load, and waits until all helpers have left. A
// thread that hits an error only sets a flag. The coordinator then loads the snapshot alone, hits
// the same error, and reports it in detail.
const STATE = 0;
const NEXT = 1;
const JOINED = 2;
const HAS_TROUBLE = 3;
const GROUPS = 4;
const EFFECTS = 5;
/** The number of shared words needed. */
export const LOAD_TURNS_WORDS = 8;

const BEFORE = 0;
const OPEN = 1;
const CLOSED = 2;
const LOOK_MS = 100;

export class LoadTurns {
  /** `words` is LOAD_TURNS_WORDS of shared memory, initially zero. */
  constructor(readonly words: Int32Array) {}

  /** The number of records that the helpers have loaded so far. */
  get groups(): number {
    return Atomics.load(this.words, GROUPS) >>> 0;
  }

  get effects(): number {
    return Atomics.load(this.words, EFFECTS) >>> 0;
  }

  get hasTrouble(): boolean {
    return Atomics.load(this.words, HAS_TROUBLE) !== 0;
  }

  /** Lets helpers join. */
  open(): void {
    Atomics.store(this.words, STATE, OPEN);
    Atomics.notify(this.words, STATE);
  }

  /** Stops helpers from joining, and blocks until all have left. */
  close(): void {
    Atomics.store(this.words, STATE, CLOSED);
    Atomics.notify(this.words, STATE);
    for (;;) {
      const joined = Atomics.load(this.words, JOINED);
      if (joined === 0) return;
      Atomics.wait(this.words, JOINED, joined, LOOK_MS);
    }
  }

  /** Waits for the load to open and joins it. Resolves to false if it has already closed. */
  async join(): Promise<boolean> {
    while (Atomics.load(this.words, STATE) === BEFORE) {
      const { value } = Atomics.waitAsync(this.words, STATE, BEFORE);
      await value;
    }
    Atomics.add(this.words, JOINED, 1);
    if (Atomics.load(this.words, STATE) === OPEN) return true;
    this.leave();
    return false;
  }

  /** Called by a helper that has joined. */
  leave(): void {
    Atomics.sub(this.words, JOINED, 1);
    Atomics.notify(this.words, JOINED);
  }

  /** Adds to the totals that the helpers have loaded. */
  told(groups: number, effects: number): void {
    Atomics.add(this.words, GROUPS, groups);
    Atomics.add(this.words, EFFECTS, effects);
  }

  /** Claims the next turn and returns its number, starting at 0. */
  take(): number {
    return Atomics.add(this.words, NEXT, 1);
  }

  trouble(): void {
    Atomics.store(this.words, HAS_TROUBLE, 1);
  }
}
