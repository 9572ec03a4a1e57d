// Runs the server's startup recovery on a directory without changing its data, for `wal verify`.
import { Clock } from "../../clock.ts";
import type { Config } from "../../config/config.ts";
import { createSettingsMemory, Settings } from "../../config/settings.ts";
import { RING_BYTES_MIN } from "../../limits.ts";
import { load } from "../../persistence/loading.ts";
import { createStoreMemory, Store } from "../../store/store.ts";
import { type DirectoryDisk, logBytesOf } from "../../wal/disk/disk.ts";
import type { RecoveryResult } from "../../wal/recovery/recovery.ts";
import { createRingMemory, Ring } from "../../wal/ring.ts";

export interface TrialListener {
  onProgress(doneBytes: number): void;
  onWarning(text: string): void;
}

/** Loads the directory into a store sized as a server with `config` would size it. */
export function tryStart(
  disk: DirectoryDisk,
  config: Config,
  listener: TrialListener,
): RecoveryResult {
  const memory = createStoreMemory({
    maxmemoryBytes: config.maxmemoryBytes,
    maxValueBytes: config.valueBytesMax,
    loadBytes: logBytesOf(disk.path),
    workerCount: config.workerCount,
  });
  return load({
    disk,
    board: new Ring(createRingMemory(RING_BYTES_MIN)),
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
