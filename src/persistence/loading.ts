// Loading at startup: replays the data directory into the store and logs the result. It changes no
// file.
import { DATABASE_COUNT } from "../limits.ts";
import type { Clock } from "../clock.ts";
import { counted } from "../config/counted.ts";
import { clockKindOf } from "../config/eviction_policies.ts";
import type { Settings } from "../config/settings.ts";
import {
  fitIndex,
  limitLoadedStore,
  presizeIndex,
  setCounting,
  type Shard,
  type Store,
} from "../store/store.ts";
import type { Disk } from "../wal/disk/disk_interface.ts";
import { ParallelLoad } from "../wal/recovery/parallel_load.ts";
import type { WalState } from "../wal/wal_state.ts";
import { recover, type Recovered, type RecoveryResult } from "../wal/recovery/recovery.ts";
import type { RecordTarget } from "../wal/files/frame_records.ts";
import { accessFileKeyCount, accessFileSequence, restoreAccess } from "./access_file.ts";
import { EntryLoader } from "./entry_loader.ts";
import { ExpiringReplay } from "./expiring_replay.ts";
import { mergeBytesMaxOf } from "./merge_backlog.ts";

/** The interval between progress reports. */
const PROGRESS_MS = 200;
/** The memory limit during loading. It exceeds the reserved address space, so it never applies. */
const LOAD_LIMIT_BYTES = 2 ** 42;
/** Allows for shards with more keys than the average. */
const PRESIZE_FACTOR = 1.03;

export interface LoadProgress {
  readonly doneBytes: number;
  readonly allBytes: number;
  readonly entries: number;
  readonly tookMs: number;
}

export interface LoadingOptions {
  readonly disk: Disk;
  readonly walState: WalState;
  readonly store: Store;
  readonly settings: Settings;
  readonly keyBytesMax: number;
  /** The number of workers that may help. */
  readonly workerCount?: number;
  readonly clock: Clock;
  readonly onProgress: (progress: LoadProgress) => void;
  readonly onFlush?: EntryLoader["onFlush"];
  readonly log: (level: "info" | "warning", text: string) => void;
}

/**
 * Loads all keys, with help from the workers. Returns what was recovered, or the reason why the
 * server cannot start. Throws on a disk error.
 */
export function load(options: LoadingOptions): RecoveryResult {
  const { disk, walState, store, settings, clock, onProgress } = options;
  const startMs = performance.now(), wallMs = clock.readWallMs();
  const { evictionPolicy, isAdmitting, lfuLogFactor, lfuDecayMinutes, compressMinBytes } = settings;
  setCounting(lfuLogFactor, lfuDecayMinutes, wallMs);
  const clockKind = clockKindOf(evictionPolicy, isAdmitting);
  const mergeBytesMax = mergeBytesMaxOf(settings.maxmemoryBytes, options.workerCount ?? 0);
  const loader = new EntryLoader(
    store,
    options.keyBytesMax,
    clockKind,
    compressMinBytes,
    mergeBytesMax,
  );
  loader.longNames.onWarning = (text) => options.log("warning", text);
  loader.onFlush = options.onFlush ?? loader.onFlush;
  store.accessClock.at(wallMs);
  const replay = new ExpiringReplay(disk, store, loader, settings.maxmemoryBytes, clock.nowMs());
  // Eviction must wait until the end, because a later effect may delete a key.
  store.account.limitBytes = LOAD_LIMIT_BYTES;
  const keysPerShard = accessFileKeyCount(disk) / store.shards.length * PRESIZE_FACTOR;
  changeShards(store, (shard) => presizeIndex(shard, keysPerShard));
  const parallel = new ParallelLoad(walState.parallelLoadWords);
  let reportedAtMs = startMs;
  // Access data is restored at the record at which it was saved, so that later writes count as
  // uses.
  const source = { store, settings, nowMs: () => clock.nowMs() };
  const restoring = restoreAccess(disk, source, (text) => options.log("warning", text));
  const restore = (): void => {
    while (!restoring.next().done);
  };
  const target = interruptedAfter(accessFileSequence(disk), replay, restore);
  const result = recover(disk, target, (doneBytes, allBytes) => {
    const nowMs = performance.now();
    if (nowMs - reportedAtMs < PROGRESS_MS) return;
    reportedAtMs = nowMs;
    walState.setNumber("loadPercent", Math.floor((doneBytes / Math.max(1, allBytes)) * 100));
    onProgress({ doneBytes, allBytes, entries: countEntries(store), tookMs: nowMs - startMs });
  }, { parallel, begin: (sequence) => walState.setNumber("snapshotSequence", sequence) });
  // Release any workers that are still waiting to join.
  parallel.close();
  if ("error" in result) return result;
  const expired = replay.finish(clock.nowMs());
  if (keysPerShard > 0) changeShards(store, fitIndex);
  restore();
  limitLoadedStore(store, settings.maxmemoryBytes);
  if (loader.table !== null) settings.setDatabaseTable(loader.table);
  const { ok } = result, tookMs = performance.now() - startMs, entries = countEntries(store);
  walState.setNumber("loadedEntries", entries);
  walState.setNumber("loadMs", tookMs);
  walState.setNumber("loadPercent", 100);
  walState.setNumber("snapshotSequence", ok.snapshotSequence);
  walState.setNumber("cutBytes", ok.cut?.bytes ?? 0);
  options.log(
    "info",
    `loaded: ${counted(entries, "key")} in ${(tookMs / 1000).toFixed(2)} s, from ` +
      `${ok.snapshotName ?? "no snapshot"} and ${counted(ok.records, "WAL record")}, ` +
      `${expired} had expired` +
      (loader.ignored > 0 ? `, ${loader.ignored} effects on missing keys were skipped` : ""),
  );
  return result;
}

function changeShards(store: Store, change: (shard: Shard) => void): void {
  for (const shard of store.shards) {
    store.lockWrite(shard);
    change(shard);
    store.unlockWrite(shard);
  }
}

/** Returns a target that calls `action` before the first WAL record after `lastSequence`. */
function interruptedAfter(
  lastSequence: number,
  replay: ExpiringReplay,
  action: () => void,
): RecordTarget {
  // The records of a snapshot have sequence 0.
  let bound = Math.max(0, lastSequence);
  return {
    take(bytes, view, start, end, sequence) {
      if (sequence > bound) {
        bound = Infinity;
        const problem = replay.applyDeferred();
        if (problem !== null) return problem;
        action();
      }
      return replay.take(bytes, view, start, end, sequence);
    },
    endFrame: () => replay.endFrame(),
    applyDeferred: () => replay.applyDeferred(),
  };
}

/** Logs a torn write or an unclean shutdown, if there was one. */
export function reportEnd(
  { cut, isClosed, segments }: Recovered["ok"],
  log: LoadingOptions["log"],
): void {
  if (cut !== null) {
    log(
      "warning",
      `${cut.name} was torn at offset ${cut.offset}, as after a crash: ${cut.bytes} bytes that were never ` +
        `confirmed as synced were truncated`,
    );
  } else if (!isClosed && segments.length > 0) {
    log("info", "the last shutdown was not graceful; all writes that reached the WAL were loaded");
  }
}

export function countEntries(store: Store): number {
  let entries = 0;
  for (let database = 0; database < DATABASE_COUNT; database++) {
    entries += store.entryCounts(database).entries;
  }
  return entries;
}
