// One timer for a worker's periodic tasks. Waking a thread costs more than most of these tasks do,
// so they share wake-ups.
import { TICK_MS } from "../limits.ts";

/** Runs a task once and returns the delay until its next run, in ms. */
export type Task = () => number;

export class Ticker {
  readonly #timer = setInterval(() => this.#tick(), TICK_MS);
  /**
   * When each task is due, or Infinity for a task that has its own timer. Times are used instead of
   * tick counts, because a busy worker misses ticks.
   */
  readonly #dueAtMs = new Map<Task, number>();
  readonly #timeouts = new Map<Task, ReturnType<typeof setTimeout>>();

  /**
   * Runs `task` from the next tick on. A delay of a tick or more is rounded down to whole ticks; a
   * shorter one is exact.
   */
  repeat(task: Task): void {
    this.#dueAtMs.set(task, 0);
  }

  stop(): void {
    clearInterval(this.#timer);
    for (const timeout of this.#timeouts.values()) clearTimeout(timeout);
  }

  #tick(): void {
    const nowMs = performance.now();
    for (const [task, dueAtMs] of this.#dueAtMs) if (dueAtMs <= nowMs) this.#run(task, nowMs);
  }

  #run(task: Task, nowMs: number): void {
    const delayMs = task(), ticks = Math.floor(delayMs / TICK_MS);
    if (ticks === 0) {
      this.#dueAtMs.set(task, Infinity);
      this.#timeouts.set(task, setTimeout(() => this.#run(task, performance.now()), delayMs));
    } // Half a tick early, so that the timer's jitter does not add a tick.
    else this.#dueAtMs.set(task, ticks === 1 ? 0 : nowMs + (ticks - 0.5) * TICK_MS);
  }
}
