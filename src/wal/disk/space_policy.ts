// The disk space policy, as pure functions: how much space the WAL and snapshots need, and when a
// shortage makes compaction due.
//
// The WAL is granted space in steps that always leave enough for the next snapshot. Everything it
// writes may be new data, which enlarges that snapshot by at least the same amount. Each granted
// byte therefore counts twice, or more if the data has rows with absent names.
import {
  FREE_SPACE_MARGIN_BYTES_MAX,
  LOG_RESERVE_BYTES_MAX,
  SHORT_LOG_BYTES_MIN,
  SNAPSHOT_RESERVE_BYTES_MAX,
} from "../../limits.ts";
import { type DataBounds, growthPerLogByte, snapshotBytesMax } from "./data_bounds.ts";

/** A snapshot is worth writing if it frees at least this fraction of its own size. */
const GAIN_RATIO = 1 / 4;
/** The lower fraction that applies on a nearly full disk. */
const GAIN_RATIO_MIN = 1 / 16;
/** The space kept for a snapshot, as a multiple of its expected size. */
const SNAPSHOT_MARGIN = 1 + 1 / 32;
/**
 * The allowance for frame and file headers and partly filled disk blocks: 1 MiB, or a fraction of a
 * small disk.
 */
const OVERHEAD_BYTES_MAX = 1_048_576;
const OVERHEAD_RATIO = 1 / 64;

/** The share of a small disk that other files leave free, and the margin that they leave a snapshot. */
const OTHER_FILES_MARGIN_RATIO = 1 / 16;

/** The space that a file system reports, in bytes. Infinity if it is unknown. */
export interface DiskSpace {
  readonly freeBytes: number;
  readonly totalBytes: number;
}

/** The disk space and the sizes of our files, in bytes. */
export interface DiskUse extends DiskSpace, DataBounds {
  /** The size of all segments, and of the last snapshot (0 if there is none). */
  readonly logBytes: number;
  readonly snapshotBytes: number;
  /** An estimate of the size of all keys in a snapshot, based on the last one. */
  readonly entryBytes: number;
  readonly reservedForLogBytes: number;
  readonly reservedForSnapshotBytes: number;
}

/**
 * Returns the space that a backup or a table may take. The WAL rejects writes unless its next snapshot
 * fits, which has `keyBytes`.
 */
export function bytesForOtherFiles({ freeBytes, totalBytes }: DiskSpace, keyBytes: number): number {
  const marginBytes = Math.min(FREE_SPACE_MARGIN_BYTES_MAX, totalBytes * OTHER_FILES_MARGIN_RATIO);
  return freeBytes - marginBytes - keyBytes * (1 + OTHER_FILES_MARGIN_RATIO);
}

/** Returns an upper bound on the next snapshot's size. */
export function nextSnapshotBytes(use: DiskUse): number {
  return snapshotBytesMax(use, use.snapshotBytes + use.logBytes);
}

/** Estimates the disk space that a snapshot would free. */
function gainedBytes({ snapshotBytes, logBytes, entryBytes }: DiskUse): number {
  return Math.max(0, snapshotBytes + logBytes - entryBytes);
}

/**
 * Returns the free space that would remain after the next snapshot. Negative if it does not fit.
 */
function spareBytes(use: DiskUse): number {
  const overhead = Math.min(OVERHEAD_BYTES_MAX, use.totalBytes * OVERHEAD_RATIO);
  const free = use.freeBytes + use.reservedForSnapshotBytes - overhead;
  // The snapshot's reserve is never available to the WAL.
  return Math.min(use.freeBytes, free - nextSnapshotBytes(use) * SNAPSHOT_MARGIN);
}

/** Whether the next snapshot would leave little free space, or not fit. */
export function isSpaceShort(use: DiskUse): boolean {
  return spareBytes(use) < Math.min(FREE_SPACE_MARGIN_BYTES_MAX, use.totalBytes / 4);
}

/** Returns how much the WAL may write before the next check, even if all of it is new data. */
function bytesForLog(use: DiskUse): number {
  return Math.max(0, spareBytes(use)) / (1 + SNAPSHOT_MARGIN * growthPerLogByte(use));
}

/** Returns how much a snapshot must free to be worth writing on a nearly full disk. */
function worthwhileGainBytes(use: DiskUse): number {
  return Math.max(SHORT_LOG_BYTES_MIN, nextSnapshotBytes(use) * GAIN_RATIO_MIN);
}

/**
 * Returns whether the WAL must be compacted now, before it fills the disk. With ample space this
 * happens early, but only for a large gain. If the data barely fits twice, it happens as late as
 * possible, even for a small gain.
 *
 * `wantedBytes` is the space that a blocked command needs, plus what other commands may still
 * write. It is 0 if no command is waiting.
 */
export function isCompactionDue(use: DiskUse, isFull: boolean, wantedBytes = 0): boolean {
  const gain = gainedBytes(use), spare = spareBytes(use);
  if (gain < SHORT_LOG_BYTES_MIN) return false;
  if ((isFull || isSpaceShort(use)) && gain >= nextSnapshotBytes(use) * GAIN_RATIO) return true;
  if (spare < 0) return false;
  if (wantedBytes > bytesForLog(use) && gain >= spare / 4) return true;
  // Wait until most of the spare space is used, because each snapshot rewrites all the data.
  const isTight = spare < Math.min(FREE_SPACE_MARGIN_BYTES_MAX, use.totalBytes / 16, gain / 4);
  return isTight && gain >= worthwhileGainBytes(use);
}

/**
 * Returns how many bytes the WAL may write before the next check. Returns Infinity if limiting the
 * WAL is pointless, because a snapshot would not fit or would free little. Call it after
 * `isCompactionDue()` has returned false, with the same `wantedBytes`.
 */
export function logBound(use: DiskUse, wantedBytes = 0): number {
  const spare = spareBytes(use);
  if (gainedBytes(use) + Math.max(0, spare) < worthwhileGainBytes(use)) return Infinity;
  const bytes = bytesForLog(use);
  if (wantedBytes <= bytes) return bytes;
  // There is nothing to compact, so let the waiting command through. If all of it is new data, the
  // next snapshot may not fit, but then the data is too large for the disk anyway.
  return wantedBytes <= spare ? wantedBytes : Infinity;
}

/**
 * Returns how many bytes the WAL may write at startup, until the snapshot thread has measured the
 * files. The bound leaves space for a snapshot of all keys.
 */
export function startupBound(space: DiskSpace, data: DataBounds): number {
  return bytesForLog({
    ...space,
    ...data,
    logBytes: data.entryBytesMax,
    snapshotBytes: 0,
    entryBytes: data.entryBytesMax,
    reservedForLogBytes: 0,
    reservedForSnapshotBytes: 0,
  });
}

/** Returns how many bytes the WAL may write while a snapshot is being written. */
export function boundDuringSnapshot(use: DiskUse): number {
  return bytesForLog(use);
}

/**
 * Whether the WAL's allowance and the snapshot together exceed the free space, so that the snapshot
 * must use its reserve.
 */
export function isReserveNeeded(use: DiskUse): boolean {
  return use.freeBytes < bytesForLog(use) + nextSnapshotBytes(use) * SNAPSHOT_MARGIN;
}

/**
 * Returns the bytes by which each reserve should grow. Together they take at most a quarter of the
 * free space, and nothing while the WAL is too short to compact.
 */
export function missingReserve(use: DiskUse): { readonly log: number; readonly snapshot: number } {
  const { freeBytes, totalBytes, reservedForLogBytes, reservedForSnapshotBytes } = use;
  if (use.logBytes < SHORT_LOG_BYTES_MIN) return { log: 0, snapshot: 0 };
  const totalMax = Math.floor((freeBytes + reservedForLogBytes + reservedForSnapshotBytes) / 4);
  const forLog = Math.min(LOG_RESERVE_BYTES_MAX, Math.floor(totalBytes / 8), totalMax);
  const next = Math.ceil(nextSnapshotBytes(use) * 1.25);
  const forSnapshot = Math.min(SNAPSHOT_RESERVE_BYTES_MAX, next, totalMax - forLog);
  return {
    log: Math.max(0, forLog - reservedForLogBytes),
    snapshot: Math.max(0, forSnapshot - reservedForSnapshotBytes),
  };
}
