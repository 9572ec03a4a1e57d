// The window of W-TinyLFU: the hashes of a shard's newest keys, in insertion order.
//
// It is a ring in shared memory, guarded by the shard's lock. Its oldest key competes with the next
// eviction victim (see `admission.ts`). It stores hashes rather than slots, because keys move. A
// deleted key is simply not found, and a key that was added twice appears twice.
import { WINDOW_HEAD, WINDOW_TAIL } from "./frequency_sketch.ts";

/**
 * During eviction the window holds between 1/128 and 3/128 of the keys. The keys above the minimum
 * are a stock of candidates for background eviction, which runs before new keys refill the window.
 */
const WINDOW_MIN_SHIFT = 7;
const WINDOW_MAX_FACTOR = 3;

interface WindowView {
  /**
   * The frequency sketch, whose header holds the window's wrapping counters WINDOW_HEAD and
   * WINDOW_TAIL.
   */
  readonly sketch: Int32Array<SharedArrayBuffer>;
  readonly window: Int32Array<SharedArrayBuffer>;
}

/** Returns the window's capacity in hashes: a power of two, sized for a full arena. */
export function windowWords(arenaBytes: number): number {
  return Math.max(64, arenaBytes / 2048);
}

/** Appends a new key. `entries` is the shard's key count. */
export function enterWindow({ sketch, window }: WindowView, hash: number, entries: number): void {
  const tail = sketch[WINDOW_TAIL];
  window[tail & (window.length - 1)] = hash;
  sketch[WINDOW_TAIL] = tail + 1;
  // While memory is free, the oldest keys are admitted without being compared with a victim.
  const lengthMax = Math.min(window.length, windowSizeMin(entries) * WINDOW_MAX_FACTOR);
  if (((tail + 1 - sketch[WINDOW_HEAD]) | 0) > lengthMax) {
    sketch[WINDOW_HEAD] = tail + 1 - lengthMax;
  }
}

export function isWindowFull({ sketch }: WindowView, entries: number): boolean {
  return ((sketch[WINDOW_TAIL] - sketch[WINDOW_HEAD]) | 0) > windowSizeMin(entries);
}

/**
 * Returns the minimum window size for a shard with `entries` keys. It also limits how many keys are
 * evicted at once, because each victim is compared with a key from the window.
 */
export function windowSizeMin(entries: number): number {
  return Math.max(1, entries >>> WINDOW_MIN_SHIFT);
}

/** Removes and returns the oldest hash. */
export function leaveWindow({ sketch, window }: WindowView): number {
  const head = sketch[WINDOW_HEAD];
  sketch[WINDOW_HEAD] = head + 1;
  return window[head & (window.length - 1)];
}

export function clearWindow({ sketch }: WindowView): void {
  sketch[WINDOW_HEAD] = sketch[WINDOW_TAIL];
}
