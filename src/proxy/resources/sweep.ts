// The proxy's clock, and the one timer that serves all of its deadlines.
//
// Whatever has a deadline joins the sweep, and compares the time when it is visited. Most requests
// leave before the first visit, and so cost no timer.

export const SWEEP_MS = 50;

export interface SweepClock {
  /** Returns a monotonic time. */
  nowMs(): number;
  /** Calls `run` once, after `delayMs`. */
  schedule(run: () => void, delayMs: number): void;
}

export interface Swept {
  /** The position in the sweep, which maintains it. It starts as −1. */
  sweepIndex: number;
  /** The time before which it needs no visit. After lowering it, call `add()` again. */
  readonly restsUntilMs?: number;
  onSweep(nowMs: number): void;
}

const SYSTEM_CLOCK: SweepClock = {
  nowMs: () => performance.now(),
  schedule: (run, delayMs) => void setTimeout(run, delayMs),
};

export class Sweep {
  /** The last reading of the clock, which spares each token one. It is recent while a member does not rest. */
  recentMs = 0;
  readonly #clock: SweepClock;
  /** An array, because a Set that changes this often keeps its former members from being freed. */
  readonly #members: Swept[] = [];
  #isScheduled = false;
  /** When the timer fires that was set because all members rest, or Infinity. */
  #restEndsAtMs = Infinity;

  constructor(clock: SweepClock = SYSTEM_CLOCK) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#members.length;
  }

  nowMs(): number {
    return this.recentMs = this.#clock.nowMs();
  }

  /** Adds a member, unless it is one already. */
  add(member: Swept): void {
    if (member.sweepIndex < 0) member.sweepIndex = this.#members.push(member) - 1;
    this.#schedule();
  }

  /** Removes a member, if it is one. */
  delete(member: Swept): void {
    if (member.sweepIndex < 0) return;
    const last = this.#members.pop()!;
    if (last !== member) this.#members[last.sweepIndex = member.sweepIndex] = last;
    member.sweepIndex = -1;
  }

  /** Resolves in the first sweep after `durationMs`. */
  sleep(durationMs: number): Promise<void> {
    const endsAtMs = this.nowMs() + durationMs;
    return new Promise((resolve) => {
      const sleeper: Swept = {
        sweepIndex: -1,
        onSweep: (nowMs) => {
          if (nowMs < endsAtMs) return;
          this.delete(sleeper);
          resolve();
        },
      };
      this.add(sleeper);
    });
  }

  /** Resolves as `waiting` does, which must not reject, or to null after `durationMs`. */
  limit<Value>(waiting: Promise<Value>, durationMs: number): Promise<Value | null> {
    const endsAtMs = this.nowMs() + durationMs;
    return new Promise((resolve) => {
      const end = (value: Value | null) => {
        this.delete(waiter);
        resolve(value);
      };
      const waiter: Swept = { sweepIndex: -1, onSweep: (nowMs) => nowMs >= endsAtMs && end(null) };
      this.add(waiter);
      void waiting.then(end);
    });
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    // Members run commands, which need a microtask; see microtask_call.ts.
    this.#clock.schedule(() => queueMicrotask(() => this.#run()), SWEEP_MS);
  }

  #run(): void {
    const nowMs = this.nowMs();
    this.#isScheduled = false;
    for (const member of this.#members.slice()) if (member.sweepIndex >= 0) member.onSweep(nowMs);
    if (this.size > 0) this.#scheduleNext(nowMs);
  }

  /** Pauses the sweeps while all members rest, as idle connections do. */
  #scheduleNext(nowMs: number): void {
    let endsAtMs = Infinity;
    for (const { restsUntilMs = 0 } of this.#members) {
      if (restsUntilMs <= nowMs + 2 * SWEEP_MS) return this.#schedule();
      endsAtMs = Math.min(endsAtMs, restsUntilMs);
    }
    if (endsAtMs >= this.#restEndsAtMs) return;
    this.#restEndsAtMs = endsAtMs;
    const end = (): void => {
      this.#restEndsAtMs = Infinity;
      if (!this.#isScheduled) this.#run();
    };
    this.#clock.schedule(() => queueMicrotask(end), endsAtMs - nowMs);
  }
}
