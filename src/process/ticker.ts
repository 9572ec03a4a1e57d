// One timer for a worker's periodic tasks. Waking a thread costs more than most of these tasks do,
// so they share wake-ups. While nothing is urgent the ticker sleeps, and runs them once a second.
import { TICK_MS, TICKS_UNTIL_SLEEP } from "../limits.ts";
import { everySecond, SECOND_MS } from "../runtime/second_timer.ts";

/** Runs a task once and returns the delay until its next run, in ms. */
export type Task = () => number;

export interface TickerHost {
  /** Whether some task has work that cannot wait a second. */
  needsTicks(): boolean;
  /** Arranges for `wake()` to be called when such work arises. */
  announceSleep(): void;
}

export class Ticker {
  /** How late the current tick is. */
  lateMs = 0;

  readonly #host: TickerHost;
  #idleTicks = 0;
  #tickedAtMs = performance.now();
  /** The timer of the next tick, or undefined during sleep. */
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isStopped = false;
  readonly #stopSeconds = everySecond((lateMs) => this.#tickInSleep(lateMs));
  /**
   * When each task is due, or Infinity for a task that has its own timer. Times are used instead of
   * tick counts, because a busy worker misses ticks.
   */
  readonly #dueAtMs = new Map<Task, number>();
  readonly #timeouts = new Map<Task, ReturnType<typeof setTimeout>>();

  constructor(host: TickerHost) {
    this.#host = host;
    this.wake();
  }

  get isAsleep(): boolean {
    return this.#timer === undefined;
  }

  /**
   * Runs `task` from the next tick on. A delay of TICK_MS or more is rounded to whole ticks; a
   * shorter one is exact, also during sleep.
   */
  repeat(task: Task): void {
    this.#dueAtMs.set(task, 0);
  }

  /**
   * Resumes the ticks at the times that they would have had without the sleep. If the thread has
   * just been occupied for `busyMs`, a tick that fell into that time counts as late.
   */
  wake(busyMs: number = 0): void {
    this.#idleTicks = 0;
    if (!this.isAsleep || this.#isStopped) return;
    const nowMs = performance.now();
    const skipped = Math.floor(Math.max(0, nowMs - busyMs - this.#tickedAtMs) / TICK_MS);
    this.#tickedAtMs += skipped * TICK_MS;
    this.#timer = setTimeout(this.#tick, Math.max(0, this.#tickedAtMs + TICK_MS - nowMs));
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopSeconds();
    clearTimeout(this.#timer);
    for (const timeout of this.#timeouts.values()) clearTimeout(timeout);
  }

  readonly #tick = (): void => {
    const nowMs = performance.now();
    this.lateMs = Math.max(0, nowMs - this.#tickedAtMs - TICK_MS);
    this.#idleTicks++;
    if (this.#idleTicks < TICKS_UNTIL_SLEEP) this.#timer = setTimeout(this.#tick, TICK_MS);
    else {
      this.#timer = undefined;
      // The check for work follows the announcement, so that no wake-up is lost.
      this.#host.announceSleep();
    }
    this.#runUntil(nowMs, nowMs);
  };

  #tickInSleep(lateMs: number): void {
    if (!this.isAsleep) return;
    const nowMs = performance.now();
    this.lateMs = lateMs;
    // Tasks run early rather than late.
    this.#runUntil(nowMs, nowMs + SECOND_MS);
  }

  #runUntil(nowMs: number, untilMs: number): void {
    this.#tickedAtMs = nowMs;
    if (this.#host.needsTicks()) this.wake();
    this.#dueAtMs.forEach((dueAtMs, task) => dueAtMs <= untilMs && this.#run(task, nowMs));
  }

  #run(task: Task, nowMs: number): void {
    const delayMs = task();
    const ticks = Math.floor(delayMs / TICK_MS);
    if (ticks === 0) {
      this.#dueAtMs.set(task, Infinity);
      this.#timeouts.set(task, setTimeout(() => this.#run(task, performance.now()), delayMs));
    } // Half a tick early, so that the timer's jitter does not add a tick.
    else this.#dueAtMs.set(task, ticks === 1 ? 0 : nowMs + (ticks - 0.5) * TICK_MS);
  }
}
