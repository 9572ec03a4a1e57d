// Publishes the SWAPDB of a replica's primary to the replica's workers.
import type { Settings } from "../../config/settings.ts";
import type { ReplicaLoader } from "../../persistence/replica_loader.ts";
import { drainBatches, SWAP_DELAY_MS_MAX } from "../../process/running_batches.ts";
import type { LockQueue, Store } from "../../store/store.ts";

export interface DatabaseSwapsOptions {
  readonly store: Store;
  readonly locks: LockQueue;
  readonly loader: ReplicaLoader;
  readonly settings: Settings;
  readonly workerCount: number;
}

export class DatabaseSwaps {
  readonly #options: DatabaseSwapsOptions;

  constructor(options: DatabaseSwapsOptions) {
    this.#options = options;
  }

  /**
   * Calls `applyRecord`, and publishes its swap under the same locks. No worker runs a batch
   * meanwhile, because a batch stays in the database that it has looked up. A batch that outlasts
   * the wait has a slow script, and ends with that script.
   */
  run<Result>(applyRecord: () => Result): Result {
    const { store, locks, settings, workerCount } = this.#options;
    // A batch may be waiting for a shard that this thread has reserved.
    locks.giveUp();
    while (!settings.beginSwap()) settings.waitForSwap(SWAP_DELAY_MS_MAX);
    try {
      drainBatches(settings, workerCount, null, SWAP_DELAY_MS_MAX);
      return store.changeAtomically(() => {
        const result = applyRecord();
        this.publish();
        return result;
      });
    } finally {
      settings.endSwap();
    }
  }

  /** Publishes the last database table that the loader has read, if any. */
  publish(): void {
    const { loader, settings, store } = this.#options;
    const { table } = loader;
    if (table === null) return;
    store.withAllLocked(() => {
      const swapped = table.filter((database, number) => database !== settings.databaseAt(number));
      settings.setDatabaseTable(table);
      for (const database of swapped) store.listeners.replaced(database);
    });
    loader.table = null;
  }
}
