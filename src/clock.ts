// The time by which entries expire, shared by all threads. Its rule: no entry lives longer than it was given, whatever
// the machine's clock does.
//
// - The clock is put back: time goes on from where it was, and the difference is kept. Entries keep the time they had
//   left, and those that have expired do not return.
// - The clock jumps forward: that time has passed. A machine that was suspended looks the same as one whose clock was
//   late, and the expiry times that a start loads, or that EXAT gives, are moments of the right clock.
// - People, log and snapshots are told moments of the machine's clock as it is now: `toWallMs()` and `fromWallMs()`
//   translate. They do nothing until the clock is put back for the first time, and a restart begins with no difference.
//
// Summer time does not matter: all moments are milliseconds since 1970, UTC.
import { loadFloat } from "./runtime/seqlock.ts";

/** Shared memory for the latest moment any thread has seen, what the clock is corrected by, and a lock for both. */
export function createClockMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(32);
}

const LATEST = 0;
const PUT_BACK = 1;
const LOCK_WORD = 4;
/** What is added to the machine's clock: by how much that was put back, and by how much `raise()` has put this one forward. */
const AHEAD = 3;
/** Another thread may have looked at the clock a little later: so much is no step back. */
const THREADS_APART_MS = 10;
/** More than this since the last look is looked at twice. */
const LONG_MS = 1000;

/** This thread's view of the shared memory; in tools, which have none, moments are those of the machine's clock. */
let shared: Float64Array = new Float64Array(2);

/** The moment that the machine's clock shows, or will show, at moment `ms` of entries; 0, which is never, stays. */
export function toWallMs(ms: number): number {
  return ms === 0 ? 0 : Math.max(1, ms - shared[PUT_BACK]);
}

/** The moment of entries at which the machine's clock shows `wallMs`. */
export function fromWallMs(wallMs: number): number {
  return wallMs + shared[PUT_BACK];
}

export class Clock {
  readonly #cells: Float64Array<SharedArrayBuffer>;
  readonly #words: Int32Array<SharedArrayBuffer>;

  /** `readWallMs` is an argument so that tests can turn it back. */
  constructor(memory: SharedArrayBuffer, readonly readWallMs: () => number = Date.now) {
    this.#cells = new Float64Array(memory);
    this.#words = new Int32Array(memory);
    shared = this.#cells;
  }

  /** By how many ms the machine's clock was put back since the start, all steps together. */
  get putBackMs(): number {
    return this.#cells[PUT_BACK];
  }

  /**
   * The present moment, in ms since 1970: at least what any thread was told before. (Two threads may store at the same
   * moment; the cell then lacks a little, and an aligned float64 is never torn.)
   */
  nowMs(): number {
    const cells = this.#cells, latest = cells[LATEST];
    // In this order: a step that another thread notices in between makes this too early a moment, never too late a one.
    const aheadMs = loadFloat(cells, AHEAD), ms = this.readWallMs() + aheadMs;
    const passedMs = ms - latest;
    // An unchanged time is not stored: that would take the cache line from every other core.
    if (passedMs <= 0 && passedMs >= -THREADS_APART_MS) return latest;
    if (passedMs < 0 || passedMs > LONG_MS) return this.#look(ms);
    cells[LATEST] = ms;
    return ms;
  }

  /**
   * It is `ms` or later: whoever said so has let entries expire by it, which must not return. Moments are translated as
   * before. Gives by how much the clock was put forward.
   */
  raise(ms: number): number {
    const cells = this.#cells, words = this.#words;
    // Held for some instructions at a time.
    while (Atomics.compareExchange(words, LOCK_WORD, 0, 1) !== 0);
    const missingMs = Math.max(0, ms - this.readWallMs() - cells[AHEAD]);
    cells[AHEAD] += missingMs;
    if (missingMs > 0) cells[LATEST] = Math.max(cells[LATEST], ms);
    Atomics.store(words, LOCK_WORD, 0);
    return missingMs;
  }

  /** Looks again, alone: this thread may have been suspended between its looks at memory and clock. */
  #look(seenMs: number): number {
    const cells = this.#cells, words = this.#words;
    // The thread that has the lock is about to set the time right.
    if (Atomics.compareExchange(words, LOCK_WORD, 0, 1) !== 0) {
      return Math.max(cells[LATEST], seenMs);
    }
    const latest = cells[LATEST], ms = this.readWallMs() + cells[AHEAD];
    if (ms >= latest) cells[LATEST] = ms;
    else if (latest - ms > THREADS_APART_MS) {
      cells[PUT_BACK] += latest - ms;
      cells[AHEAD] += latest - ms;
    }
    Atomics.store(words, LOCK_WORD, 0);
    return Math.max(ms, latest);
  }
}

/** Time that passes evenly, whatever the machine's clock does, for what ends soon. All threads have the same, to some ms. */
export function steadyMs(): number {
  return performance.timeOrigin + performance.now();
}
