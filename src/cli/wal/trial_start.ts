// Runs the server's startup recovery on a directory without changing its data, for `wal verify`.
import { Clock } from "../../clock.ts";
import type { Config } from "../../config/config.ts";
import { createSettingsMemory, Settings } from "../../config/settings.ts";
import { RING_BYTES_MIN } from "../../limits.ts";
import { load } from "../../persistence/loading.ts";
import { createStoreMemory, Store } from "../../store/store.ts";
import type { DirectoryDisk } from "../../wal/disk/disk.ts";
import type { RecoveryResult } from "../../wal/recovery/recovery.ts";
import { createRingMemory, Ring } from "../../wal/ring.ts";
import { fitReservation, storeOptions } from "../../startup/startup_reservation.ts";

export interface TrialListener {
  onProgress(doneBytes: number): void;
  onWarning(text: string): void;
}

/**
 * Loads the directory into a store sized as a server would size it. Throws if it cannot be
 * reserved.
 */
export function tryStart(
  disk: DirectoryDisk,
  requested: Config,
  listener: TrialListener,
): RecoveryResult {
  const fitted = fitReservation({ ...requested, isPersistent: true, dataDir: disk.path });
  if ("error" in fitted) throw new Error(fitted.error);
  const { config, reservation } = fitted;
  const memory = createStoreMemory({ ...storeOptions(config, reservation), isServing: false });
  return load({
    disk,
    walState: new Ring(createRingMemory(RING_BYTES_MIN)),
    store: new Store(memory),
    settings: new Settings(createSettingsMemory(config)),
    keyBytesMax: config.keyBytesMax,
    clock: new Clock(memory.clock),
    onProgress: ({ doneBytes }) => listener.onProgress(doneBytes),
    log: (level, text) => {
      if (level === "warning") listener.onWarning(text);
    },
  });
}
