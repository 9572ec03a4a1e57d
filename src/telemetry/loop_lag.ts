// Event loop lag, measured as the delay of a worker's periodic tick.
import { TICK_MS } from "../limits.ts";
import type { Task, Ticker } from "../process/ticker.ts";
import { COUNTER } from "./metrics.ts";

/** The window over which the maximum lag is taken. */
const WINDOW_MS = 1000;

/** The task that records how late each tick is. `onLate` receives every measurement, in ms. */
export function loopLagTask(
  ticker: Ticker,
  counters: Float64Array,
  onLate: (ms: number) => void,
): Task {
  let windowEndsAtMs = 0, worstMs = 0;
  return () => {
    const nowMs = performance.now(), { lateMs } = ticker;
    worstMs = Math.max(worstMs, lateMs);
    counters[COUNTER.loopLagMs] += lateMs;
    counters[COUNTER.loopLagSamples]++;
    // The maximum rises at once, and falls only at the end of a window.
    if (worstMs > counters[COUNTER.loopLagMsMaxNow]) counters[COUNTER.loopLagMsMaxNow] = worstMs;
    if (nowMs >= windowEndsAtMs) {
      windowEndsAtMs = nowMs + WINDOW_MS;
      counters[COUNTER.loopLagMsMaxNow] = worstMs;
      worstMs = 0;
    }
    onLate(lateMs);
    return TICK_MS;
  };
}
