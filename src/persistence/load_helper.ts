// A worker's share of loading a snapshot, in parallel with the WAL thread.
//
// It yields after each frame, which takes a few milliseconds, so that the worker keeps answering
// its clients with -LOADING.
import { isProgramError } from "../wal/disk/disk_errors.ts";
import type { Disk } from "../wal/disk/disk_interface.ts";
import type { ParallelLoad } from "../wal/recovery/parallel_load.ts";
import { decodeFileHeader, FILE_HEADER_BYTES, snapshotName } from "../wal/files/segment.ts";
import { SnapshotShare } from "../wal/recovery/snapshot_share.ts";
import type { Store } from "../store/store.ts";
import { EntryLoader } from "./entry_loader.ts";
import { awaitInRuntime } from "../runtime/runtime_work.ts";

export interface LoadHelperOptions {
  readonly disk: Disk;
  readonly parallel: ParallelLoad;
  /** Returns the sequence number of the snapshot to load. Called once the load has started. */
  readonly snapshotSequence: () => number;
  readonly store: Store;
  readonly keyBytesMax: number;
  /** The kind of access stamp that the eviction policy expects. */
  readonly clockKind: number;
  /** Values of at least this length are compressed. 0 disables that. */
  readonly compressMinBytes: number;
  /** The memory for a `MergeBacklog`. */
  readonly mergeBytesMax: number;
  /** Yields to the event loop. */
  readonly pause: () => Promise<void>;
}

/**
 * Loads a share of the snapshot, and resolves when it is loaded or no help is needed. An error only
 * sets a flag. The WAL thread then loads the snapshot alone, and reports the error.
 */
export async function helpLoading(options: LoadHelperOptions): Promise<void> {
  const { disk, parallel, store, pause } = options;
  if (!await awaitInRuntime(parallel.join())) return;
  const loader = new EntryLoader(
    store,
    options.keyBytesMax,
    options.clockKind,
    options.compressMinBytes,
    options.mergeBytesMax,
  );
  let hasWarning = false;
  loader.longNames.onWarning = () => hasWarning = true;
  try {
    const file = disk.openToRead(snapshotName(options.snapshotSequence()));
    try {
      const header = new Uint8Array(FILE_HEADER_BYTES);
      const decoded = decodeFileHeader(header.subarray(0, file.read(header, 0)));
      if ("error" in decoded) return parallel.flagError();
      const share = new SnapshotShare(file, decoded.ok.segmentId, loader, parallel);
      while (share.step()) {
        // Only the WAL thread logs warnings. Flag an error and leave this frame uncounted, so that
        // the WAL thread loads the snapshot again and logs the warning itself.
        if (hasWarning) return parallel.flagError();
        share.countFrame();
        await pause();
      }
      if (loader.applyDeferred() !== null) parallel.flagError();
    } finally {
      file.close();
    }
  } catch (error) {
    // Disk errors are left to the WAL thread, but a bug must not be hidden.
    if (isProgramError(error)) throw error;
    parallel.flagError();
  } finally {
    parallel.leave();
  }
}
