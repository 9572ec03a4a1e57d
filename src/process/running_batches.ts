// The wait of a database swap for the batches that workers are running; see `swap_barrier.ts`.
import type { Settings } from "../config/settings.ts";

/** The longest delay of a batch, so that SCRIPT KILL gets through if a swapping script hangs. */
export const SWAP_DELAY_MS_MAX = 5000;
/** The interval at which a swap checks the running batches. */
const POLL_MS = 0.05;

/**
 * Blocks until no worker except `ownIndex` runs a batch. Returns false after `timeoutMs`. The caller
 * must have called `beginSwap()`, which delays new batches.
 */
export function drainBatches(
  settings: Settings,
  workerCount: number,
  ownIndex: number | null,
  timeoutMs: number,
): boolean {
  const endsAtMs = performance.now() + timeoutMs;
  for (let worker = 0; worker < workerCount; worker++) {
    while (worker !== ownIndex && settings.isRunning(worker)) {
      if (performance.now() >= endsAtMs) return false;
      // The swap is this thread's own, so this only sleeps.
      settings.waitForSwap(POLL_MS);
    }
  }
  return true;
}
