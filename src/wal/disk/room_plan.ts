// How much space on the disk log and snapshots need, and when the log is to be compacted for want of it; pure functions.
//
// The log is allowed so much at a time that the next snapshot fits in any case: what the log takes may all be new data,
// which makes that snapshot longer by as much. So each byte that is allowed needs space twice.
import {
  LOG_RESERVE_BYTES_MAX,
  ROOM_MARGIN_BYTES_MAX,
  SHORT_LOG_BYTES_MIN,
  SNAPSHOT_RESERVE_BYTES_MAX,
} from "../../limits.ts";

/** What a snapshot has to free, as a part of its own length: where there is space, and where there is hardly any. */
const GAIN_PART = 1 / 4;
const GAIN_PART_MIN = 1 / 16;
/** What is held for a snapshot, as a part of its expected length. */
const NEEDED_PART = 1 + 1 / 32;
/** For heads of frames and files, and the ends of blocks: so much, or less on a small disk. */
const HEADS_BYTES_MAX = 1_048_576;
const HEADS_PART = 1 / 64;

/** What a file system tells of its room, in bytes; Infinity where it tells nothing. */
export interface DiskRoom {
  readonly freeBytes: number;
  readonly totalBytes: number;
}

/** What is known of the disk and of the files on it, in bytes. */
export interface DiskUse extends DiskRoom {
  /** All segments, and the last snapshot; 0 without one. */
  readonly logBytes: number;
  readonly snapshotBytes: number;
  /** What all entries take in a snapshot: at most, and by the last one. */
  readonly entryBytesMax: number;
  readonly entryBytes: number;
  readonly reservedForLogBytes: number;
  readonly reservedForSnapshotBytes: number;
}

/** How long the next snapshot will be, at most: nothing is in it that is in neither the last one nor the log. */
function nextSnapshotBytes({ snapshotBytes, logBytes, entryBytesMax }: DiskUse): number {
  return Math.min(snapshotBytes + logBytes, entryBytesMax);
}

/** What a snapshot would free of the disk, about. */
function gainedBytes({ snapshotBytes, logBytes, entryBytes }: DiskUse): number {
  return Math.max(0, snapshotBytes + logBytes - entryBytes);
}

/** What the disk has beside the next snapshot, below 0 where that does not fit. */
function bytesBeside(use: DiskUse): number {
  const heads = Math.min(HEADS_BYTES_MAX, use.totalBytes * HEADS_PART);
  const free = use.freeBytes + use.reservedForSnapshotBytes - heads;
  // What is in reserve for the snapshot is given to no log.
  return Math.min(use.freeBytes, free - nextSnapshotBytes(use) * NEEDED_PART);
}

/** What the log may take before the next look, whatever it is. */
function bytesForLog(use: DiskUse): number {
  return Math.max(0, bytesBeside(use)) / (1 + NEEDED_PART);
}

/** What a snapshot has to free to be worth its writing where the disk is short. */
function worthBytes(use: DiskUse): number {
  return Math.max(SHORT_LOG_BYTES_MIN, nextSnapshotBytes(use) * GAIN_PART_MIN);
}

/**
 * Whether the log is to be compacted before it fills the disk. Where there is space that is done early, and for a gain
 * that is worth the writing; where the data hardly fits twice, as late as possible, and for little. `wantedBytes`: what a
 * command waits for space for, with all that others may still bring; 0 if none does.
 */
export function isCompactionDue(use: DiskUse, isFull: boolean, wantedBytes = 0): boolean {
  const gain = gainedBytes(use), beside = bytesBeside(use);
  if (gain < SHORT_LOG_BYTES_MIN) return false;
  const isShort = beside < Math.min(ROOM_MARGIN_BYTES_MAX, use.totalBytes / 4);
  if ((isFull || isShort) && gain >= nextSnapshotBytes(use) * GAIN_PART) return true;
  if (beside < 0) return false;
  if (wantedBytes > bytesForLog(use) && gain >= beside / 4) return true;
  // Most of what there is beside a snapshot was used: each snapshot costs as much as the data.
  const isTight = beside < Math.min(ROOM_MARGIN_BYTES_MAX, use.totalBytes / 16, gain / 4);
  return isTight && gain >= worthBytes(use);
}

/**
 * How many bytes the log may take until the next look; Infinity: no bound, since no snapshot will fit, or free much.
 * `wantedBytes`: as for `isCompactionDue()`, which said no.
 */
export function logBound(use: DiskUse, wantedBytes = 0): number {
  const beside = bytesBeside(use);
  if (gainedBytes(use) + Math.max(0, beside) < worthBytes(use)) return Infinity;
  const bytes = bytesForLog(use);
  if (wantedBytes <= bytes) return bytes;
  // There is nothing to compact. Space for it may be missing later on, if all of it is new data: then that is too much.
  return wantedBytes <= beside ? wantedBytes : Infinity;
}

/** The same at startup, until the snapshot thread has measured the files: it leaves room for a snapshot of all entries. */
export function startupBound(room: DiskRoom, entryBytesMax: number): number {
  return bytesForLog({
    ...room,
    logBytes: entryBytesMax,
    snapshotBytes: 0,
    entryBytesMax,
    entryBytes: entryBytesMax,
    reservedForLogBytes: 0,
    reservedForSnapshotBytes: 0,
  });
}

/** The same while the snapshot is being made. */
export function boundBesideSnapshot(use: DiskUse): number {
  return bytesForLog(use);
}

/** Whether that bound and the snapshot together are more than what is free: then the snapshot has to use its reserve. */
export function isReserveNeeded(use: DiskUse): boolean {
  return use.freeBytes < bytesForLog(use) + nextSnapshotBytes(use) * NEEDED_PART;
}

/** Bytes that the reserves are to grow by: to a part of what is free at most, and not while there is nothing to compact. */
export function missingReserve(use: DiskUse): { readonly log: number; readonly snapshot: number } {
  const { freeBytes, totalBytes, reservedForLogBytes, reservedForSnapshotBytes } = use;
  if (use.logBytes < SHORT_LOG_BYTES_MIN) return { log: 0, snapshot: 0 };
  const most = Math.floor((freeBytes + reservedForLogBytes + reservedForSnapshotBytes) / 4);
  const forLog = Math.min(LOG_RESERVE_BYTES_MAX, Math.floor(totalBytes / 8), most);
  const next = Math.ceil(nextSnapshotBytes(use) * 1.25);
  const forSnapshot = Math.min(SNAPSHOT_RESERVE_BYTES_MAX, next, most - forLog);
  return {
    log: Math.max(0, forLog - reservedForLogBytes),
    snapshot: Math.max(0, forSnapshot - reservedForSnapshotBytes),
  };
}
