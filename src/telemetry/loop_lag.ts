// Event loop lag, measured as the delay of a worker's periodic tick.
import { TICK_MS } from "../limits.ts";
import type { Task } from "../process/ticker.ts";
import { COUNTER } from "./metrics.ts";

/** The ticks in one second, the window over which the maximum lag is taken. */
const TICKS_PER_WINDOW = Math.round(1000 / TICK_MS);

/** The task that measures how late each tick is. `onLate` receives every measurement, in ms. */
export function loopLagTask(counters: Float64Array, onLate: (ms: number) => void): Task {
  let expectedMs = performance.now() + TICK_MS, ticks = 0, worstMs = 0;
  return () => {
    const now = performance.now(), lateMs = Math.max(0, now - expectedMs);
    expectedMs = now + TICK_MS;
    worstMs = Math.max(worstMs, lateMs);
    counters[COUNTER.loopLagMs] += lateMs;
    counters[COUNTER.loopLagSamples]++;
    // The maximum rises at once, and falls only at the end of a window.
    if (worstMs > counters[COUNTER.loopLagMsMaxNow]) counters[COUNTER.loopLagMsMaxNow] = worstMs;
    if (++ticks % TICKS_PER_WINDOW === 0) {
      counters[COUNTER.loopLagMsMaxNow] = worstMs;
      worstMs = 0;
    }
    onLate(lateMs);
    return TICK_MS;
  };
}
