// Timers whose clock stands still while this process is starved of CPU time.
//
// After a pause, real timers fire together, and a client's timeout overtakes the answer that a server
// in the same process was about to send. Here each turn of the event loop advances the clock by a
// bounded step, so the I/O that one timer starts is handled before a much later timer fires.

const TICK_MS = 5;
/** A request takes some tens of turns, which must add up to much less than a client's timeout. */
const STEP_MS_MAX = 10;

interface Timer {
  readonly dueAtMs: number;
  readonly run: () => void;
}

/** Replaces `setTimeout`, `clearTimeout` and `Date.now`, which SDKs use, until it is disposed of. */
export function paceTimers(): Disposable {
  const real = { setTimeout, clearTimeout };
  const realNow = Date.now;
  const timers = new Set<Timer>();
  let nowMs = Date.now();
  let tickedAtMs = performance.now();
  const ticker = setInterval(() => {
    nowMs += Math.min(performance.now() - tickedAtMs, STEP_MS_MAX);
    tickedAtMs = performance.now();
    const due = [...timers].filter(({ dueAtMs }) => dueAtMs <= nowMs);
    for (const timer of due.sort((a, b) => a.dueAtMs - b.dueAtMs)) {
      if (timers.delete(timer)) timer.run();
    }
  }, TICK_MS);
  Date.now = (): number => Math.floor(nowMs);
  Object.assign(globalThis, {
    setTimeout(callback: (...args: unknown[]) => void, delayMs = 0, ...args: unknown[]): Timer {
      const timer: Timer = { dueAtMs: nowMs + delayMs, run: () => callback(...args) };
      timers.add(timer);
      return timer;
    },
    clearTimeout(timer: unknown): void {
      if (!timers.delete(timer as Timer)) real.clearTimeout.call(globalThis, timer as number);
    },
  });
  return {
    [Symbol.dispose](): void {
      clearInterval(ticker);
      Object.assign(globalThis, real);
      Date.now = realNow;
    },
  };
}

/** Unlike the function of `node:timers/promises`, this follows `paceTimers()`. */
export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
