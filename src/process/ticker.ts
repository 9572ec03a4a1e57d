// One timer for a worker's periodic tasks. Waking a thread costs more than most of these tasks do,
// so they share wake-ups, and an idle server has fewer of them.
import { IDLE_TICK_MS, TICK_MS, TICKS_UNTIL_IDLE } from "../limits.ts";

/** Runs a task once and returns the delay until its next run, in ms. */
export type Task = () => number;

export class Ticker {
  /** How late the current tick is. */
  lateMs = 0;

  readonly #activity: () => number;
  #lastActivity = NaN;
  #idleTicks = 0;
  #tickMs: number = TICK_MS;
  #tickedAtMs = performance.now();
  #timer = setInterval(() => this.#tick(), TICK_MS);
  /**
   * When each task is due, or Infinity for a task that has its own timer. Times are used instead of
   * tick counts, because a busy worker misses ticks.
   */
  readonly #dueAtMs = new Map<Task, number>();
  readonly #timeouts = new Map<Task, ReturnType<typeof setTimeout>>();

  /** `activity` returns a number that stays the same while the server is idle. NaN never does. */
  constructor(activity: () => number = () => NaN) {
    this.#activity = activity;
  }

  /**
   * Runs `task` from the next tick on. A delay of TICK_MS or more is rounded to whole ticks; a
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
    this.lateMs = Math.max(0, nowMs - this.#tickedAtMs - this.#tickMs);
    this.#tickedAtMs = nowMs;
    this.#adjustPeriod();
    this.#dueAtMs.forEach((dueAtMs, task) => dueAtMs <= nowMs && this.#run(task, nowMs));
  }

  #adjustPeriod(): void {
    const activity = this.#activity();
    this.#idleTicks = activity === this.#lastActivity ? this.#idleTicks + 1 : 0;
    this.#lastActivity = activity;
    const tickMs = this.#idleTicks < TICKS_UNTIL_IDLE ? TICK_MS : IDLE_TICK_MS;
    if (tickMs === this.#tickMs) return;
    clearInterval(this.#timer);
    this.#timer = setInterval(() => this.#tick(), this.#tickMs = tickMs);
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
