// Keeps other workers' batches from overlapping a SWAPDB.
//
// A batch looks up its database once, before it takes any lock. If a swap ran meanwhile, the batch
// would go on in the database that was swapped out, and see it being flushed, for example. So the
// swapping worker raises the barrier, which delays new batches, and lets the running ones end. It
// does not wait for reads that have yielded, which start again instead; see `current_database.ts`.
import { RESOURCE, Wait } from "../commands/context/wait.ts";
import type { Services } from "../commands/services.ts";
import { drainBatches, SWAP_DELAY_MS_MAX } from "../process/running_batches.ts";

/** How long a swap waits for running batches, and its pause before the next attempt. */
const DRAIN_MS_MAX = 20, RETRY_MS = 2;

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
      isLate = !settings.waitForSwap(SWAP_DELAY_MS_MAX);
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
    const { settings, workerIndex, config: { workerCount } } = this.services;
    this.isRaised = settings.beginSwap();
    if (this.isRaised && drainBatches(settings, workerCount, workerIndex, DRAIN_MS_MAX)) {
      return null;
    }
    this.lower();
    const wait = Wait.toRetry(RESOURCE);
    wait.limit(RETRY_MS);
    return wait;
  }

  lower(): void {
    if (this.isRaised) this.services.settings.endSwap();
    this.isRaised = false;
  }
}
