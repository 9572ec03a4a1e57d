// Disk space management for the WAL. It limits how much the WAL may grow, decides when it must be
// compacted, and reserves some space, because other programs write to the same disk.
//
// Invariant: everything that is written or promised to commands stays within a limit that leaves
// space for the next snapshot. It is therefore safe for `check()` to run late: writers wait for it.
import {
  LOG_RESERVE,
  type Reserve,
  type ReservingDisk,
  SNAPSHOT_RESERVE,
} from "./reserving_disk.ts";
import { type BoundedStore, dataBoundsOf } from "./data_bounds.ts";
import type { Ring } from "../ring.ts";
import {
  boundDuringSnapshot,
  type DiskSpace,
  type DiskUse,
  isCompactionDue,
  isReserveNeeded,
  isSpaceShort,
  logBound,
  missingReserve,
  nextSnapshotBytes,
} from "./space_policy.ts";

/** The most that a reserve grows in one step. */
const RESERVE_STEP_BYTES = 8 * 1024 * 1024;
/**
 * The assumed snapshot size per byte of memory, until a snapshot has been measured. It is an
 * underestimate, so that in case of doubt a snapshot is attempted.
 */
const INITIAL_SNAPSHOT_RATIO = 1 / 2;
/**
 * After this many failed snapshots in a row, the WAL is no longer limited to leave space for one.
 */
const FAILURES_MAX = 3;
/**
 * Once the disk has been found full, the size of our files at that time is taken as its capacity,
 * even if the file system reports free space. This is how long that assumption lasts.
 */
const FULL_CAP_MS = 3_600_000;

interface SpaceManagerOptions {
  readonly disk: ReservingDisk;
  readonly ring: Ring;
  /** Disk space as the file system reports it, which ignores user quotas. */
  readonly space: () => DiskSpace;
  readonly store: BoundedStore;
  /** Receives the space that our files can take in all, and the most that the next snapshot takes. */
  readonly onMeasured?: (spaceBytes: number, snapshotBytes: number) => void;
  /** A monotonic clock. */
  readonly nowMs: () => number;
}

export class SpaceManager {
  readonly #options: SpaceManagerOptions;
  /** The last snapshot's size per byte of used memory. */
  #snapshotRatio = INITIAL_SNAPSHOT_RATIO;
  /** The used memory when the latest snapshot began. */
  #usedBytesAtBegin = 0;
  /** The number of snapshots that have failed since the last successful one. */
  #failures = 0;
  /** The size of the WAL's reserve after it last grew. */
  #reservedForLogBytes = 0;
  /** The WAL's total written bytes when both reserves were last found complete, or −1. */
  #writtenBytesAtCheck = -1;
  /** The total size of our files when the disk was last found full, and when that was. */
  #fullBytes = Infinity;
  #fullAtMs = 0;

  constructor(options: SpaceManagerOptions) {
    this.#options = options;
    this.#limitBetweenSnapshots(options.ring.number("bytes"), this.#measure());
  }

  /**
   * Updates the WAL's limit and the reserves. Returns true if a snapshot is needed before the WAL
   * fills the disk. Call it periodically.
   */
  check(): boolean {
    const { ring } = this.#options, writtenBytes = ring.number("bytes");
    const missingBytes = ring.takeMissingSpace();
    if (writtenBytes === this.#writtenBytesAtCheck && missingBytes === 0) return false;
    // A waiting command is stuck only if the ring is empty, because until then writing the ring's
    // records may unblock it. With an empty ring, `waitingBytes` is the credit that other threads
    // hold.
    const isStuck = missingBytes > 0 && ring.isEmpty;
    const wantedBytes = isStuck ? missingBytes + ring.waitingBytes : 0;
    const use = this.#measure(), missing = missingReserve(use);
    const left = { ...use, freeBytes: use.freeBytes - missing.log };
    if (isCompactionDue(left, this.#isFull(use), wantedBytes)) return true;
    this.#limitBetweenSnapshots(writtenBytes, left, wantedBytes);
    // Growing the WAL's reserve takes free space, so do it only while commands have enough.
    if (missing.log > 0 && ring.hasSpace) this.#reserve(missing.log);
    else if (missing.snapshot > 0) this.#reserve(missing.snapshot, SNAPSHOT_RESERVE);
    else if (missing.log === 0) this.#writtenBytesAtCheck = writtenBytes;
    return false;
  }

  /** Whether a snapshot certainly fits, with enough space for the writes meanwhile. */
  fitsSnapshot(): boolean {
    return !isSpaceShort(this.#measure());
  }

  /** Creates an initial reserve for the WAL, before other programs can fill the disk. */
  prepare(): void {
    if (this.#options.disk.reservedBytes(LOG_RESERVE) === 0) this.#reserve(RESERVE_STEP_BYTES);
  }

  /**
   * Limits the WAL to leave space for the snapshot that is starting. Call it before any segment is
   * removed.
   */
  begin(): void {
    const { disk, ring, store } = this.#options, writtenBytes = ring.number("bytes");
    this.#usedBytesAtBegin = store.uncompressedBytes();
    const use = this.#measure();
    disk.isReserveSpentFirst = isReserveNeeded(use);
    this.#setLimit(writtenBytes, boundDuringSnapshot(use));
  }

  /** Called when a snapshot has finished or failed. The next `check()` refills the reserves. */
  end(isSuccess: boolean): void {
    const { ring, store } = this.#options, bytes = ring.number("snapshotBytes");
    // Memory use may have changed during the snapshot. Divide by the smaller of its two values, so
    // that the ratio is rather too high than too low.
    if (isSuccess) {
      const usedBytes = Math.min(this.#usedBytesAtBegin, store.uncompressedBytes());
      this.#snapshotRatio = bytes / Math.max(1, usedBytes);
    }
    this.#failures = isSuccess ? 0 : this.#failures + 1;
    this.#reservedForLogBytes = 0;
    this.#writtenBytesAtCheck = -1;
    const writtenBytes = ring.number("bytes");
    this.#limitBetweenSnapshots(writtenBytes, this.#measure());
  }

  #limitBetweenSnapshots(writtenBytes: number, use: DiskUse, wantedBytes = 0): void {
    const snapshotsKeepFailing = this.#failures >= FAILURES_MAX;
    this.#setLimit(writtenBytes, snapshotsKeepFailing ? Infinity : logBound(use, wantedBytes));
  }

  /** Allows the WAL to write `bytes` beyond `writtenBytes`. */
  #setLimit(writtenBytes: number, bytes: number): void {
    this.#options.ring.setSpace(writtenBytes + bytes);
  }

  #reserve(bytes: number, reserve: Reserve = LOG_RESERVE): void {
    const { disk } = this.#options;
    try {
      disk.reserve(reserve, Math.min(bytes, RESERVE_STEP_BYTES));
    } catch {
      // The disk is full. Whatever was reserved is released again when the WAL or a snapshot needs
      // it.
    }
    this.#reservedForLogBytes = disk.reservedBytes(LOG_RESERVE);
  }

  /**
   * Whether the WAL has drawn on its reserve. That proves that the disk or quota is full, whatever
   * the file system reports.
   */
  #isFull({ reservedForLogBytes }: DiskUse): boolean {
    return reservedForLogBytes < this.#reservedForLogBytes;
  }

  #measure(): DiskUse {
    const { disk, ring, space, store, nowMs } = this.#options;
    const reported = space();
    const data = dataBoundsOf(store);
    const use = {
      ...reported,
      logBytes: ring.number("sizeBytes") + ring.number("segmentBytes"),
      snapshotBytes: ring.number("snapshotBytes"),
      ...data,
      entryBytes: data.entryBytesMax * this.#snapshotRatio,
      reservedForLogBytes: disk.reservedBytes(LOG_RESERVE),
      reservedForSnapshotBytes: disk.reservedBytes(SNAPSHOT_RESERVE),
    };
    const bytes = use.logBytes + use.snapshotBytes + use.reservedForLogBytes +
      use.reservedForSnapshotBytes;
    this.#options.onMeasured?.(bytes + reported.freeBytes, nextSnapshotBytes(use));
    if (this.#isFull(use)) {
      this.#fullBytes = bytes;
      this.#fullAtMs = nowMs();
    } else if (nowMs() - this.#fullAtMs > FULL_CAP_MS) this.#fullBytes = Infinity;
    return {
      ...use,
      freeBytes: Math.min(reported.freeBytes, Math.max(0, this.#fullBytes - bytes)),
      totalBytes: Math.min(reported.totalBytes, this.#fullBytes),
    };
  }
}
