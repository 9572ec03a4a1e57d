// A worker's connection to the WAL or the replication log. It is a separate module, so that a
// server with neither does not load this code.
import { setImmediate } from "node:timers";
import type { Config } from "../config/config.ts";
import { clockKindOf } from "../config/eviction_policies.ts";
import type { Settings } from "../config/settings.ts";
import type { Store } from "../store/store.ts";
import { DirectoryDisk } from "../wal/disk/disk.ts";
import { ROLE_FIRST_WORKER } from "../wal/wal_state.ts";
import { ParallelLoad } from "../wal/recovery/parallel_load.ts";
import type { Ring } from "../wal/ring.ts";
import { InPlaceWriter } from "../wal/writer/in_place_writer.ts";
import { EffectRecorder } from "./effect_recorder.ts";
import { helpLoading } from "./load_helper.ts";
import { mergeBytesMaxOf } from "./merge_backlog.ts";
import { StoreParts } from "./ring_parts.ts";

export interface WorkerLog {
  /** The data directory. Null in a cluster. */
  readonly disk: DirectoryDisk | null;
  /**
   * Lets this worker write the WAL file itself. Null in a cluster, where the replication log
   * replaces the WAL on disk.
   */
  readonly inPlace: InPlaceWriter | null;
  readonly recorder: EffectRecorder;
}

/**
 * Creates the worker's recorder. With `isOnDisk`, the worker also writes the WAL itself when that
 * is faster than waking the WAL thread.
 */
export function openWorkerLog(
  ring: Ring,
  isOnDisk: boolean,
  store: Store,
  config: Config,
  workerIndex: number,
): WorkerLog {
  const role = ROLE_FIRST_WORKER + workerIndex;
  const disk: DirectoryDisk | null = isOnDisk ? new DirectoryDisk(config.dataDir) : null;
  const inPlace = disk && new InPlaceWriter(disk, ring, role, new StoreParts(store));
  const recorder = new EffectRecorder(store, ring);
  return { disk, inPlace, recorder };
}

/** Starts helping the WAL thread to load the snapshot, in the background. */
export function startLoadHelper(
  ring: Ring,
  store: Store,
  config: Config,
  settings: Settings,
): void {
  void helpLoading({
    disk: new DirectoryDisk(config.dataDir),
    parallel: new ParallelLoad(ring.parallelLoadWords),
    snapshotSequence: () => ring.number("snapshotSequence"),
    store,
    keyBytesMax: config.keyBytesMax,
    compressMinBytes: settings.compressMinBytes,
    mergeBytesMax: mergeBytesMaxOf(settings.maxmemoryBytes, config.workerCount),
    clockKind: clockKindOf(settings.evictionPolicy, settings.isAdmitting),
    pause: () => new Promise((resolve) => setImmediate(resolve)),
  });
}
