// The expiry clock, shared by all threads. It guarantees that no key outlives its TTL, whatever
// happens to the system clock.
//
// If the system clock steps back, the expiry clock continues from where it was and records the
// offset. Keys keep their remaining TTL, and expired keys do not reappear.
//
// If the system clock jumps forward, that time counts as elapsed. A suspended machine cannot be
// told apart from a slow clock being corrected, and expiry times that are loaded at startup or
// given with EXAT refer to the correct time.
//
// Clients, the WAL and snapshots use the current system time. `toWallMs()` and `fromWallMs()`
// convert to and from it. The offset is 0 at startup, and until the first step back.
//
// All times are milliseconds since 1970 UTC, so daylight saving time has no effect.
import { loadFloat } from "./runtime/seqlock.ts";

/** Allocates the clock's shared state: the latest time any thread has seen, offsets and a lock. */
export function createClockMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(32);
}

const LATEST = 0;
const PUT_BACK = 1;
const LOCK_WORD = 4;
/** The offset added to the system clock: all its steps back, plus all advances by `raise()`. */
const AHEAD = 3;
/** Another thread may have read the clock slightly later. This much is not a step back. */
const THREADS_APART_MS = 10;
/** A longer jump since the last reading is checked again under the lock. */
const LONG_MS = 1000;

/** This thread's view of the shared state. The tools have none, so they use the system clock. */
let shared: Float64Array = new Float64Array(2);

/** Converts an expiry clock time to system time. 0 means no expiry and is preserved. */
export function toWallMs(ms: number): number {
  return ms === 0 ? 0 : Math.max(1, ms - shared[PUT_BACK]);
}

/** Converts a system time to expiry clock time. */
export function fromWallMs(wallMs: number): number {
  return wallMs + shared[PUT_BACK];
}

export class Clock {
  readonly #cells: Float64Array<SharedArrayBuffer>;
  readonly #words: Int32Array<SharedArrayBuffer>;

  /** `readWallMs` is an argument so that tests can control the system clock. */
  constructor(memory: SharedArrayBuffer, readonly readWallMs: () => number = Date.now) {
    this.#cells = new Float64Array(memory);
    this.#words = new Int32Array(memory);
    shared = this.#cells;
  }

  /** The total by which the system clock has stepped back since startup. */
  get putBackMs(): number {
    return this.#cells[PUT_BACK];
  }

  /**
   * Returns the current time in ms since 1970, never earlier than any thread has seen before. If
   * two threads store it simultaneously, the shared value may lag slightly. It cannot be torn,
   * because it is an aligned float64.
   */
  nowMs(): number {
    const cells = this.#cells, latest = cells[LATEST];
    // Read the offset first. If another thread notices a step in between, the result is then too
    // early, never too late.
    const aheadMs = loadFloat(cells, AHEAD), ms = this.readWallMs() + aheadMs;
    const passedMs = ms - latest;
    // Do not store an unchanged time, which would invalidate the cache line on every other core.
    if (passedMs <= 0 && passedMs >= -THREADS_APART_MS) return latest;
    if (passedMs < 0 || passedMs > LONG_MS) return this.#look(ms);
    cells[LATEST] = ms;
    return ms;
  }

  /**
   * Advances the clock to at least `ms`. Another node has expired keys up to that time, and they
   * must not reappear. Does not affect `toWallMs()`. Returns the size of the advance.
   */
  raise(ms: number): number {
    const cells = this.#cells, words = this.#words;
    // A spin lock, held for only a few instructions.
    while (Atomics.compareExchange(words, LOCK_WORD, 0, 1) !== 0);
    const missingMs = Math.max(0, ms - this.readWallMs() - cells[AHEAD]);
    cells[AHEAD] += missingMs;
    if (missingMs > 0) cells[LATEST] = Math.max(cells[LATEST], ms);
    Atomics.store(words, LOCK_WORD, 0);
    return missingMs;
  }

  /** Rereads the time under the lock, in case this thread was descheduled between its two reads. */
  #look(seenMs: number): number {
    const cells = this.#cells, words = this.#words;
    // The thread that holds the lock is about to correct the time.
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

/** Returns a monotonic time for short timeouts. Threads agree on it to within a few ms. */
export function steadyMs(): number {
  return performance.timeOrigin + performance.now();
}
