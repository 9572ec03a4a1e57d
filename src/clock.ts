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

const LATEST_MS = 0;
const STEPPED_BACK_MS = 1;
const LOCK_WORD = 4;
/** The offset added to the system clock: all its steps back, plus all advances by `raise()`. */
const OFFSET_MS = 3;
/**
 * A step back of up to this much is ignored, because another thread may just have read the clock
 * slightly later.
 */
const THREAD_SKEW_MS = 10;
/** A longer jump since the last reading is checked again under the lock. */
const LONG_JUMP_MS = 1000;

/**
 * This thread's view of the shared state. Command-line tools share no state, so their offset stays
 * 0.
 */
let shared: Float64Array = new Float64Array(2);

/** Converts an expiry clock time to system time. 0 means no expiry and is preserved. */
export function toWallMs(ms: number): number {
  return ms === 0 ? 0 : Math.max(1, ms - shared[STEPPED_BACK_MS]);
}

/** Converts a system time to expiry clock time. */
export function fromWallMs(wallMs: number): number {
  return wallMs + shared[STEPPED_BACK_MS];
}

export class Clock {
  readonly #state: Float64Array<SharedArrayBuffer>;
  readonly #words: Int32Array<SharedArrayBuffer>;

  /** `readWallMs` is an argument so that tests can control the system clock. */
  constructor(memory: SharedArrayBuffer, readonly readWallMs: () => number = Date.now) {
    this.#state = new Float64Array(memory);
    this.#words = new Int32Array(memory);
    shared = this.#state;
  }

  /** The total by which the system clock has stepped back since startup. */
  get steppedBackMs(): number {
    return this.#state[STEPPED_BACK_MS];
  }

  /**
   * Returns the current time in ms since 1970, never earlier than any thread has seen before. If
   * two threads store it simultaneously, the shared value may lag slightly. It cannot be torn,
   * because it is an aligned float64.
   */
  nowMs(): number {
    const state = this.#state, latest = state[LATEST_MS];
    // Read the offset before the system clock. If another thread raises the offset in between, the
    // result is too early, which is safe, and never too late.
    const offsetMs = loadFloat(state, OFFSET_MS), ms = this.readWallMs() + offsetMs;
    const passedMs = ms - latest;
    // Do not store an unchanged time, which would invalidate the cache line on every other core.
    if (passedMs <= 0 && passedMs >= -THREAD_SKEW_MS) return latest;
    if (passedMs < 0 || passedMs > LONG_JUMP_MS) return this.#recheck(ms);
    state[LATEST_MS] = ms;
    return ms;
  }

  /**
   * Advances the clock to at least `ms`. Another node has expired keys up to that time, and they
   * must not reappear. Does not affect `toWallMs()`. Returns the size of the advance.
   */
  raise(ms: number): number {
    const state = this.#state, words = this.#words;
    // A spin lock, held for only a few instructions.
    while (Atomics.compareExchange(words, LOCK_WORD, 0, 1) !== 0);
    const missingMs = Math.max(0, ms - this.readWallMs() - state[OFFSET_MS]);
    state[OFFSET_MS] += missingMs;
    if (missingMs > 0) state[LATEST_MS] = Math.max(state[LATEST_MS], ms);
    Atomics.store(words, LOCK_WORD, 0);
    return missingMs;
  }

  /** Rereads the time under the lock, in case this thread was descheduled between its two reads. */
  #recheck(seenMs: number): number {
    const state = this.#state, words = this.#words;
    // The thread that holds the lock is about to correct the time.
    if (Atomics.compareExchange(words, LOCK_WORD, 0, 1) !== 0) {
      return Math.max(state[LATEST_MS], seenMs);
    }
    const latest = state[LATEST_MS], ms = this.readWallMs() + state[OFFSET_MS];
    if (ms >= latest) state[LATEST_MS] = ms;
    else if (latest - ms > THREAD_SKEW_MS) {
      state[STEPPED_BACK_MS] += latest - ms;
      state[OFFSET_MS] += latest - ms;
    }
    Atomics.store(words, LOCK_WORD, 0);
    return Math.max(ms, latest);
  }
}

/**
 * The system time at which this thread's `performance.now()` was 0. `performance.timeOrigin` is off
 * by however long the thread was descheduled while it started. Descheduling can only lower the
 * samples below, so the largest is taken.
 */
const ORIGIN_MS = Math.max(...[1, 2, 3].map(() => Date.now() - performance.now()));

/**
 * Returns a monotonic time for short timeouts. Threads agree on it to within a millisecond, unless
 * the system clock was set between their starts.
 */
export function monotonicMs(): number {
  return ORIGIN_MS + performance.now();
}
