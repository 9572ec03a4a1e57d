// The work of the snapshot thread: decides when to compact the WAL, writes snapshots, and prefills
// segments.
//
// Sequence numbers are assigned only by the WAL writer. Disk, clocks and waiting are injected for
// tests.
import type { Clock } from "../clock.ts";
import type { Settings } from "../config/settings.ts";
import { SEGMENT_BYTES_MAX } from "../limits.ts";
import type { Store } from "../store/store.ts";
import { isDiskFull } from "../wal/disk/disk_errors.ts";
import type { Disk } from "../wal/disk/disk_interface.ts";
import {
  FSYNC_ALWAYS,
  REQUEST_RESUME,
  REQUEST_ROTATE,
  REQUEST_SPARE,
  REQUEST_SYNC,
} from "../wal/wal_state.ts";
import { makeSpare } from "../wal/writer/log_writer.ts";
import { ReservingDisk } from "../wal/disk/reserving_disk.ts";
import { LOG_WORKING, type Ring } from "../wal/ring.ts";
import { SpaceWarning } from "./space_warning.ts";
import { SpaceManager } from "../wal/disk/space_manager.ts";
import type { DiskSpace } from "../wal/disk/space_policy.ts";
import { filesOf } from "../wal/files/segment.ts";
import { SnapshotAge } from "./snapshot_age.ts";
import { SnapshotManager, UNWANTED } from "./snapshot_manager.ts";
import type { SnapshotWritten } from "./snapshot_writer.ts";

/** The minimum pause after a failed snapshot. */
const RETRY_PAUSE_MS = 1000;
/** The pause after a failed snapshot, as a multiple of the time that the attempt took. */
const RETRY_PAUSE_FACTOR = 4;
/** The pause after a RENAME has cancelled a snapshot. A job often publishes many keys in a row. */
const RESTART_PAUSE_MS = 250;
/** After this many restarts, or this much time, a new attempt makes renames wait. */
const RESTARTS_MAX = 8;
const RESTARTING_MS_MAX = 30_000;
/** A smaller backward step of the system clock does not justify a snapshot. */
const CLOCK_STEP_MS_MIN = 1000;
/** A WAL segment is prefilled only if the disk has free space for this many segments. */
const PREFILL_FREE_SEGMENTS = 4;
/** How long prefilling pauses after it has failed or found too little space. */
const PREFILL_PAUSE_MS = 30_000;

interface WalCompactorOptions {
  readonly disk: Disk;
  /** Returns the space that the file system reports. */
  readonly space: () => DiskSpace;
  readonly ring: Ring;
  readonly store: Store;
  readonly settings: Pick<Settings, "snapshotAgeS">;
  readonly serverId: Uint8Array;
  readonly table: () => Uint8Array;
  /** The server's clock, by which keys expire. */
  readonly clock: Clock;
  /** A monotonic clock, for intervals. */
  readonly nowMs: () => number;
  /** Blocks until the WAL thread has served a request. Returns false on timeout. */
  readonly waitDone: (kind: number, number: number) => boolean;
  /** Called between two holds of a shard's lock. */
  readonly pause: () => void;
  /** Blocks the thread. */
  readonly sleep: (ms: number) => void;
  /** Lets optional files give up their space: before each snapshot, and if one finds the disk full. */
  readonly releaseSpace?: (isFull: boolean) => void;
  /** Called after each successful snapshot. */
  readonly onSnapshot?: () => void;
  readonly log: (level: "info" | "warning" | "error", text: string) => void;
}

export class WalCompactor {
  readonly #options: WalCompactorOptions;
  readonly #disk: ReservingDisk;
  readonly #space: SpaceManager;
  readonly #snapshots: SnapshotManager;
  readonly #age: SnapshotAge;
  /** The earliest time of the next automatic snapshot, on the `nowMs()` clock. */
  #retryAfterMs = -Infinity;
  /** The earliest time at which the next segment is prefilled, on the same clock. */
  #prefillAfterMs = -Infinity;
  #startedAtMs = 0;
  /** How far the system clock had been set back in total when the last snapshot began. */
  #setBackMs = 0;

  constructor(options: WalCompactorOptions) {
    this.#options = options;
    const { ring, store, space, nowMs, waitDone } = options;
    const disk = new ReservingDisk(options.disk),
      isDone = (kind: number) => waitDone(kind, ring.request(kind));
    this.#disk = disk;
    this.#age = new SnapshotAge(ring, options.settings, options.clock);
    // Loading the data takes about as long as writing it did.
    this.#age.rest(ring.number("loadMs"), false);
    ring.setNumber("snapshotBytes", snapshotBytesOf(disk));
    this.#snapshots = new SnapshotManager({
      ...options,
      disk,
      log: {
        rotate: () => isDone(REQUEST_ROTATE),
        sync: () => isDone(REQUEST_SYNC),
        get failures() {
          return ring.failures;
        },
        get reason() {
          return ring.reason;
        },
        get segmentFirst() {
          return ring.number("segmentFirst");
        },
      },
      onDurable: (written, sequence) => this.#recordSnapshot(written, sequence),
    });
    ring.setNumber("snapshotOk", 1);
    this.#removeIncomplete();
    this.#measureFiles();
    // Creating the space manager sets the WAL's limit immediately, from the sizes just measured.
    const warning = new SpaceWarning("the disk of --data-dir");
    const onMeasured = (spaceBytes: number, snapshotBytes: number): void => {
      const text = warning.check(spaceBytes, snapshotBytes);
      if (text !== null) options.log("warning", text);
    };
    this.#space = new SpaceManager({ disk, ring, space, store, onMeasured, nowMs });
  }

  /**
   * Writes a snapshot and deletes the files that it replaces. Blocks until it is done, and returns
   * an error message or null.
   */
  snapshot(): string | null {
    const { ring } = this.#options;
    if (ring.state !== LOG_WORKING) {
      return this.#reportFailure(`the WAL has failed: ${ring.reason}`);
    }
    return this.#snapshot();
  }

  /** Does any work that is due. Call it several times per second once `needsCompactor()` holds. */
  check(): void {
    const { ring, nowMs } = this.#options, isPausing = nowMs() < this.#retryAfterMs;
    if (ring.state !== LOG_WORKING) {
      if (ring.number("isReopened") === 0 || isPausing) return;
      if (this.#snapshot() === null) ring.request(REQUEST_RESUME);
      else this.#pauseSnapshots();
      return;
    }
    this.#prefill();
    // No segment is open while the WAL rotates, or after it has stopped.
    if (ring.segmentSerial === 0) return;
    // Check the disk even during a pause, because commands may be waiting for space.
    const isDiskShort = this.#space.check();
    this.#age.followWal();
    if (isPausing) return;
    if (isDiskShort || this.#isWalTooLarge() || this.#wasClockSetBack()) {
      if (this.#snapshot() !== null) this.#pauseSnapshots();
    } else if (this.#age.isDue && this.#space.fitsSnapshot()) {
      this.#snapshot(() => !this.#age.keepsFlush);
    }
  }

  /** The snapshot is discarded if `isWanted` returns false once it has been written. */
  #snapshot(isWanted?: () => boolean): string | null {
    const { ring, clock, nowMs, waitDone } = this.#options, { steppedBackMs } = clock;
    const count = ring.number("snapshots"), { failures } = ring;
    if (ring.state === LOG_WORKING) {
      // Flush the ring first, so that its records count as used space when the snapshot's space is
      // computed.
      waitDone(REQUEST_SYNC, ring.request(REQUEST_SYNC));
      // If the WAL has just failed, a snapshot started now would not notice that records were
      // discarded.
      if (ring.state !== LOG_WORKING) {
        return this.#reportFailure(`the WAL has failed: ${ring.reason}`);
      }
    }
    ring.setNumber("snapshotRunningSinceMs", clock.nowMs());
    this.#startedAtMs = nowMs();
    this.#measureFiles();
    ring.resetPatched();
    this.#options.releaseSpace?.(false);
    this.#space.begin();
    try {
      const reason = this.#snapshots.snapshot(
        failures,
        (restarts) => this.#prepareAttempt(restarts),
        isWanted,
      );
      if (reason === UNWANTED) return reason;
      if (reason !== null) return this.#reportFailure(reason);
      this.#setBackMs = steppedBackMs;
      this.#options.onSnapshot?.();
      return null;
    } catch (error) {
      if (isDiskFull(error)) this.#options.releaseSpace?.(true);
      const why = (error as Error).message;
      if (ring.number("snapshots") === count) return this.#reportFailure(why);
      // The snapshot is durable, so it counts as a success. Only the cleanup has failed.
      this.#pauseSnapshots();
      this.#options.log("error", `cannot remove obsolete files after a snapshot: ${why}`);
      return null;
    } finally {
      ring.setNumber("snapshotRunningSinceMs", 0);
      this.#measureFiles();
      const isWritten = ring.number("snapshots") !== count;
      this.#space.end(isWritten);
      this.#age.rest(nowMs() - this.#startedAtMs, !isWritten);
    }
  }

  /** Waits until a snapshot's next attempt is due, and returns whether a RENAME may cancel it. */
  #prepareAttempt(restarts: number): boolean {
    const { nowMs, sleep } = this.#options;
    if (restarts > 0) sleep(RESTART_PAUSE_MS);
    // A second attempt would find the reserved disk space spent.
    if (this.#disk.isReserveSpentFirst) return false;
    return restarts < RESTARTS_MAX && nowMs() - this.#startedAtMs < RESTARTING_MS_MAX;
  }

  /** Suspends automatic snapshots for a while. */
  #pauseSnapshots(): void {
    const nowMs = this.#options.nowMs(), tookMs = nowMs - this.#startedAtMs;
    this.#retryAfterMs = nowMs + Math.max(RETRY_PAUSE_MS, tookMs * RETRY_PAUSE_FACTOR);
  }

  #recordSnapshot(written: SnapshotWritten, sequence: number): void {
    const { ring, clock, nowMs, log } = this.#options, tookMs = nowMs() - this.#startedAtMs;
    ring.setNumber("snapshotSequence", sequence);
    this.#age.cover();
    ring.setNumber("snapshotAtMs", clock.readWallMs());
    ring.setNumber("snapshotMs", tookMs);
    ring.setNumber("snapshotBytes", written.bytes);
    ring.setNumber("snapshotEntries", written.entries);
    ring.setNumber("snapshotOk", 1);
    ring.addNumber("snapshots", 1);
    log(
      "info",
      `snapshot: ${written.entries} keys, ${written.bytes} bytes, ${tookMs.toFixed(0)} ms`,
    );
  }

  #reportFailure(reason: string): string {
    const { ring, log } = this.#options;
    ring.setNumber("snapshotOk", -1);
    ring.addNumber("snapshotFailures", 1);
    log("error", `snapshot failed: ${reason}`);
    this.#removeIncomplete();
    return reason;
  }

  #removeIncomplete(): void {
    try {
      this.#snapshots.removeIncomplete();
    } catch {
      // The disk is failing. The WAL thread reports that.
    }
  }

  #measureFiles(): void {
    try {
      this.#options.ring.setNumber("sizeBytes", this.#snapshots.measureBytes());
    } catch {
      // The disk is failing. The WAL thread reports that.
    }
  }

  /**
   * Whether the clock was set back. The logged expiry times then refer to the old clock, and a
   * restart would extend those TTLs.
   */
  #wasClockSetBack(): boolean {
    return this.#options.clock.steppedBackMs - this.#setBackMs >= CLOCK_STEP_MS_MIN;
  }

  #isWalTooLarge(): boolean {
    const { ring } = this.#options, percent = ring.compactPercent;
    const logBytes = ring.number("sizeBytes") + ring.number("segmentBytes") + ring.patchReplayBytes;
    return percent > 0 && logBytes >= ring.compactBytesMin &&
      logBytes >= ring.number("snapshotBytes") * (1 + percent / 100);
  }

  #prefill(): void {
    const { ring, disk, space, nowMs } = this.#options;
    if (ring.fsync !== FSYNC_ALWAYS) return;
    // Check in this order, because the WAL thread sets `hasSpare` before it completes the request.
    if (ring.pendingRequest(REQUEST_SPARE) >= 0 || ring.number("hasSpare") !== 0) return;
    if (nowMs() < this.#prefillAfterMs) return;
    try {
      // Do not prefill space that the WAL itself may need soon.
      if (space().freeBytes < PREFILL_FREE_SEGMENTS * SEGMENT_BYTES_MAX) {
        this.#prefillAfterMs = nowMs() + PREFILL_PAUSE_MS;
        return;
      }
      // A disk quota does not show in the reported free space, so the prefilled file could use up
      // all that is left. Create the WAL's reserve first.
      this.#space.prepare();
      makeSpare(disk, SEGMENT_BYTES_MAX);
      ring.request(REQUEST_SPARE);
    } catch (error) {
      // Segments then grow as they are written. If the disk was full although it reported free
      // space, prefilling is never tried again.
      this.#prefillAfterMs = isDiskFull(error) ? Infinity : nowMs() + PREFILL_PAUSE_MS;
    }
  }
}

/** Returns the size of the newest snapshot, or 0 if there is none. */
function snapshotBytesOf(disk: Disk): number {
  const name = filesOf(disk.list(), "snapshot").at(-1);
  if (name === undefined) return 0;
  const file = disk.openToRead(name);
  try {
    return file.sizeBytes();
  } finally {
    file.close();
  }
}
