// Records when this thread's timers are due, so that the native event loop can give way to the
// runtime in time.
//
// The runtime does not reveal its next deadline, so `setTimeout()` and `setInterval()` are wrapped.

/**
 * Longer timers are not recorded, which bounds the memory. They may run up to one slice of the loop
 * late.
 */
const DELAY_MS_MAX = 600_000;
const PAGE_MS = 1024;
/**
 * The number of milliseconds, from its deadline on, in which a timer may fire. It is more than one
 * because the runtime rounds deadlines up.
 */
const FIRING_WINDOW_MS = 3;

type Callback = (...args: unknown[]) => void;
type SetTimer = (callback: Callback, delayMs?: number, ...args: unknown[]) => unknown;

export class TimerDeadlines {
  /** The earliest deadline that was recorded since the event loop last reset this field. */
  earliestMs = Infinity;
  /** For each millisecond, the number of timers that can fire then, in pages of PAGE_MS. */
  readonly #pages = new Map<number, Int32Array>();
  #firstPage = 0;

  /**
   * Replaces the timer functions of `scope`. A cleared timer stays recorded, which only costs
   * needless turns of the runtime's loop.
   */
  install(scope: Pick<typeof globalThis, "setTimeout" | "setInterval">): void {
    const timers = scope as unknown as Record<keyof typeof scope, SetTimer>;
    timers.setTimeout = this.#wrapTimerFunction(timers.setTimeout, false);
    timers.setInterval = this.#wrapTimerFunction(timers.setInterval, true);
  }

  /** The first time from `nowMs` to `limitMs` at which a timer can fire, or else `limitMs`. */
  next(nowMs: number, limitMs: number): number {
    for (let atMs = Math.ceil(nowMs); atMs < limitMs;) {
      const page = Math.floor(atMs / PAGE_MS), counts = this.#pages.get(page);
      const endMs = Math.min(limitMs, (page + 1) * PAGE_MS);
      if (counts === undefined) atMs = endMs;
      else for (; atMs < endMs; atMs++) if (counts[atMs % PAGE_MS] > 0) return atMs;
    }
    return limitMs;
  }

  #wrapTimerFunction(setTimer: SetTimer, repeats: boolean): SetTimer {
    return (callback, delayMs = 1, ...args) => {
      if (delayMs > DELAY_MS_MAX) return setTimer(callback, delayMs, ...args);
      let dueAtMs = this.#add(delayMs);
      return setTimer(() => {
        this.#adjustCounts(dueAtMs, -1);
        if (repeats) dueAtMs = this.#add(delayMs);
        callback(...args);
      }, delayMs);
    };
  }

  #add(delayMs: number): number {
    const nowMs = performance.now(), dueAtMs = Math.ceil(nowMs + (delayMs >= 1 ? delayMs : 1));
    while ((this.#firstPage + 1) * PAGE_MS < nowMs) this.#pages.delete(this.#firstPage++);
    this.#adjustCounts(dueAtMs, 1);
    if (dueAtMs < this.earliestMs) this.earliestMs = dueAtMs;
    return dueAtMs;
  }

  #adjustCounts(dueAtMs: number, change: number): void {
    for (let atMs = dueAtMs; atMs < dueAtMs + FIRING_WINDOW_MS; atMs++) {
      const page = Math.floor(atMs / PAGE_MS);
      if (page < this.#firstPage) continue;
      let counts = this.#pages.get(page);
      if (counts === undefined) this.#pages.set(page, counts = new Int32Array(PAGE_MS));
      counts[atMs % PAGE_MS] += change;
    }
  }
}
