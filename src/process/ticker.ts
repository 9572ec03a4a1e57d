// One timer for a worker's periodic tasks. Waking a thread costs more than most of these tasks do, so they share wake-ups.
import { TICK_MS } from "../limits.ts";

/** Runs a task once and returns the delay until its next run, in ms. */
export type Task = () => number;

export class Ticker {
  readonly #timer = setInterval(() => this.#tick(), TICK_MS);
  /** Tasks that wait for a tick, with the number of ticks left. */
  readonly #waiting = new Map<Task, number>();
  readonly #timeouts = new Map<Task, ReturnType<typeof setTimeout>>();

  /** Runs `task` from the next tick on. A delay of a tick or more is rounded down to whole ticks; a shorter one is exact. */
  repeat(task: Task): void {
    this.#waiting.set(task, 1);
  }

  stop(): void {
    clearInterval(this.#timer);
    for (const timeout of this.#timeouts.values()) clearTimeout(timeout);
  }

  #tick(): void {
    for (const [task, ticks] of this.#waiting) {
      if (ticks === 1) this.#run(task);
      else if (ticks > 1) this.#waiting.set(task, ticks - 1);
    }
  }

  #run(task: Task): void {
    const delayMs = task(), ticks = Math.floor(delayMs / TICK_MS);
    this.#waiting.set(task, ticks);
    if (ticks === 0) this.#timeouts.set(task, setTimeout(() => this.#run(task), delayMs));
  }
}
