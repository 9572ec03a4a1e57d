// Keeps other workers' batches from overlapping a SWAPDB.
//
// A batch looks up its database once, before it takes any lock. If a swap ran meanwhile, the batch
// would go on in the database that was swapped out, and see it being flushed, for example. So the
// swapping worker raises the barrier, which delays new batches, and lets the running ones end. It
// does not wait for reads that have yielded, which start again instead; see `current_database.ts`.
import { RESOURCE, Wait } from "../commands/context/wait.ts";
import type { Services } from "../commands/services.ts";

/** How long a swap waits for running batches, and its pause before the next attempt. */
const DRAIN_MS_MAX = 20, RETRY_MS = 2;
/** The interval at which it checks those batches. */
const POLL_MS = 0.05;
/** The longest delay of a batch, so that SCRIPT KILL gets through if a swapping script hangs. */
const DELAY_MS_MAX = 5000;

export class SwapBarrier {
  /** Whether this worker has raised the barrier. The engine lowers it after the command. */
  isRaised = false;

  constructor(private readonly services: Services) {}

  /** Marks this worker as running a batch, once no other worker is swapping. */
  beginBatch(): void {
    const { settings, workerIndex } = this.services;
    settings.setRunning(workerIndex, true);
    for (let isLate = false; settings.isSwapping && !isLate;) {
      settings.setRunning(workerIndex, false);
      isLate = !settings.waitForSwap(DELAY_MS_MAX);
      settings.setRunning(workerIndex, true);
    }
  }

  endBatch(): void {
    this.services.settings.setRunning(this.services.workerIndex, false);
  }

  /**
   * Call before a command that may swap databases takes its locks. Returns null once no other
   * worker runs a batch, or a wait after which the command tries again.
   */
  raise(): Wait | null {
    this.isRaised = this.services.settings.beginSwap();
    if (this.isRaised && this.#drainBatches()) return null;
    this.lower();
    const wait = Wait.toRetry(RESOURCE);
    wait.limit(RETRY_MS);
    return wait;
  }

  lower(): void {
    if (this.isRaised) this.services.settings.endSwap();
    this.isRaised = false;
  }

  #drainBatches(): boolean {
    const { settings, workerIndex, config } = this.services;
    if (config.workerCount === 1) return true;
    const endsAtMs = performance.now() + DRAIN_MS_MAX;
    for (let worker = 0; worker < config.workerCount; worker++) {
      while (worker !== workerIndex && settings.isRunning(worker)) {
        if (performance.now() >= endsAtMs) return false;
        // The swap is this worker's own, so this only sleeps.
        settings.waitForSwap(POLL_MS);
      }
    }
    return true;
  }
}
