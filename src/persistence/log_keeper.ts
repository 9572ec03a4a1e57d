// The work of the snapshot thread: decides when to compact the WAL, writes snapshots, and prefills
// segments.
//
// Sequence numbers are assigned only by the WAL writer. Disk, clocks and waiting are injected for
// tests.
import type { Clock } from "../clock.ts";
import { SEGMENT_BYTES_MAX } from "../limits.ts";
import type { Store } from "../store/store.ts";
import { isDiskFull } from "../wal/disk/disk_errors.ts";
import type { Disk } from "../wal/disk/disk_seam.ts";
import { ASK_HEALED, ASK_ROTATE, ASK_SPARE, ASK_SYNC, FSYNC_ALWAYS } from "../wal/log_board.ts";
import { makeSpare } from "../wal/writer/log_writer.ts";
import { ReservingDisk } from "../wal/disk/reserving_disk.ts";
import { LOG_WORKING, type Ring } from "../wal/ring.ts";
import { RoomKeeper } from "../wal/disk/room_keeper.ts";
import type { DiskRoom } from "../wal/disk/room_plan.ts";
import { filesOf } from "../wal/files/segment.ts";
import { SnapshotKeeper } from "./snapshot_keeper.ts";
import type { SnapshotWritten } from "./snapshot_writer.ts";

/**
 * The pause after a failed snapshot: a minimum, and a multiple of the time that the attempt took.
 */
const RETRY_PAUSE_MS = 1000;
const RETRY_PAUSE_PART = 4;
/** A smaller backward step of the system clock does not justify a snapshot. */
const PUT_BACK_MS_MIN = 1000;
/** Prefilling needs free space for this many segments. Otherwise it is paused for this long. */
const SPARE_ROOM = 4;
const PREFILL_PAUSE_MS = 30_000;

interface LogKeeperOptions {
  readonly disk: Disk;
  /** Returns the space that the file system reports. */
  readonly room: () => DiskRoom;
  readonly ring: Ring;
  readonly store: Store;
  readonly serverId: Uint8Array;
  readonly table: () => Uint8Array;
  /** The server's clock, by which keys expire. */
  readonly clock: Clock;
  /** A monotonic clock, for intervals. */
  readonly nowMs: () => number;
  /** Blocks until the WAL thread has served a request. Returns false on timeout. */
  readonly waitDone: (what: number, number: number) => boolean;
  /** Called between two holds of a shard's lock. */
  readonly pause: () => void;
  readonly log: (level: "info" | "error", text: string) => void;
}

export class LogKeeper {
  readonly #options: LogKeeperOptions;
  readonly #room: RoomKeeper;
  readonly #snapshots: SnapshotKeeper;
  /** In terms of `nowMs()`. */
  #retryAfterMs = -Infinity;
  #prefillAfterMs = -Infinity;
  #startedAtMs = 0;
  /** The total backward step of the clock when the last snapshot began. */
  #putBackMs = 0;

  constructor(options: LogKeeperOptions) {
    this.#options = options;
    const { ring, store, clock, room, nowMs, waitDone } = options;
    const disk = new ReservingDisk(options.disk),
      isDone = (what: number) => waitDone(what, ring.ask(what));
    ring.setNumber("snapshotBytes", snapshotBytesOf(disk));
    this.#snapshots = new SnapshotKeeper({
      ...options,
      disk,
      nowMs: () => clock.nowMs(),
      log: {
        rotate: () => isDone(ASK_ROTATE),
        sync: () => isDone(ASK_SYNC),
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
      onStanding: (made, sequence) => this.#stands(made, sequence),
    });
    ring.setNumber("snapshotOk", 1);
    this.#tidy();
    this.#measure();
    // This sets the WAL's limit immediately, from the sizes just measured.
    const usedBytes = () => store.uncompressedBytes();
    this.#room = new RoomKeeper({ disk, ring, room, usedBytes, nowMs });
  }

  /**
   * Writes a snapshot and deletes the files that it replaces. Blocks until it is done, and returns
   * an error message or null.
   */
  snapshot(): string | null {
    const { ring } = this.#options;
    if (ring.state !== LOG_WORKING) return this.#failed(`the WAL has failed: ${ring.reason}`);
    return this.#snapshot();
  }

  /** Does any work that is due. Call it several times per second. */
  look(): void {
    const { ring, nowMs } = this.#options, isPausing = nowMs() < this.#retryAfterMs;
    if (ring.state !== LOG_WORKING) {
      if (ring.number("isReopened") === 0 || isPausing) return;
      if (this.#snapshot() === null) ring.ask(ASK_HEALED);
      else this.#pause();
      return;
    }
    this.#prefill();
    // No segment is open while the WAL rotates, or after it has stopped.
    if (ring.segmentSerial === 0) return;
    // Check the disk even during a pause, because commands may be waiting for space.
    const isShort = this.#room.look();
    if (!isPausing && (isShort || this.#isLong() || this.#isPutBack())) {
      if (this.#snapshot() !== null) this.#pause();
    }
  }

  #snapshot(): string | null {
    const { ring, clock, nowMs, waitDone } = this.#options, { putBackMs } = clock;
    const count = ring.number("snapshots"), { failures } = ring;
    if (ring.state === LOG_WORKING) {
      // Flush the ring first, so that its records count as used space when the snapshot's space is
      // computed.
      waitDone(ASK_SYNC, ring.ask(ASK_SYNC));
      // If the WAL has just failed, a snapshot started now would not notice that records were
      // discarded.
      if (ring.state !== LOG_WORKING) return this.#failed(`the WAL has failed: ${ring.reason}`);
    }
    ring.setNumber("snapshotRunningSinceMs", clock.nowMs());
    this.#startedAtMs = nowMs();
    this.#measure();
    this.#room.begin();
    try {
      const reason = this.#snapshots.snapshot(failures);
      if (reason !== null) return this.#failed(reason);
      this.#putBackMs = putBackMs;
      return null;
    } catch (error) {
      const why = (error as Error).message;
      if (ring.number("snapshots") === count) return this.#failed(why);
      // The snapshot is durable, so it counts as a success. Only the cleanup has failed.
      this.#pause();
      this.#options.log("error", `cannot remove obsolete files after a snapshot: ${why}`);
      return null;
    } finally {
      ring.setNumber("snapshotRunningSinceMs", 0);
      this.#measure();
      this.#room.end(ring.number("snapshots") !== count);
    }
  }

  /** Suspends automatic snapshots for a while. */
  #pause(): void {
    const nowMs = this.#options.nowMs(), tookMs = nowMs - this.#startedAtMs;
    this.#retryAfterMs = nowMs + Math.max(RETRY_PAUSE_MS, tookMs * RETRY_PAUSE_PART);
  }

  #stands(made: SnapshotWritten, sequence: number): void {
    const { ring, clock, nowMs, log } = this.#options, tookMs = nowMs() - this.#startedAtMs;
    ring.setNumber("snapshotSequence", sequence);
    ring.setNumber("snapshotAtMs", clock.readWallMs());
    ring.setNumber("snapshotMs", tookMs);
    ring.setNumber("snapshotBytes", made.bytes);
    ring.setNumber("snapshotEntries", made.entries);
    ring.setNumber("snapshotOk", 1);
    ring.addNumber("snapshots", 1);
    log("info", `snapshot: ${made.entries} keys, ${made.bytes} bytes, ${tookMs.toFixed(0)} ms`);
  }

  #failed(reason: string): string {
    const { ring, log } = this.#options;
    ring.setNumber("snapshotOk", -1);
    ring.addNumber("snapshotFailures", 1);
    log("error", `snapshot failed: ${reason}`);
    this.#tidy();
    return reason;
  }

  #tidy(): void {
    try {
      this.#snapshots.tidy();
    } catch {
      // The disk is failing. The WAL thread reports that.
    }
  }

  #measure(): void {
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
  #isPutBack(): boolean {
    return this.#options.clock.putBackMs - this.#putBackMs >= PUT_BACK_MS_MIN;
  }

  #isLong(): boolean {
    const { ring } = this.#options, percent = ring.compactPercent;
    const logBytes = ring.number("sizeBytes") + ring.number("segmentBytes");
    return percent > 0 && logBytes >= ring.compactBytesMin &&
      logBytes >= ring.number("snapshotBytes") * (1 + percent / 100);
  }

  #prefill(): void {
    const { ring, disk, room, nowMs } = this.#options;
    if (ring.fsync !== FSYNC_ALWAYS) return;
    // Check in this order, because the WAL thread sets `hasSpare` before it completes the request.
    if (ring.asked(ASK_SPARE) >= 0 || ring.number("hasSpare") !== 0) return;
    if (nowMs() < this.#prefillAfterMs) return;
    try {
      // Do not prefill space that the WAL itself may need soon.
      if (room().freeBytes < SPARE_ROOM * SEGMENT_BYTES_MAX) {
        this.#prefillAfterMs = nowMs() + PREFILL_PAUSE_MS;
        return;
      }
      // Under a quota, the prefilled file could use up all remaining space unnoticed, so reserve
      // some first.
      this.#room.prepare();
      makeSpare(disk, SEGMENT_BYTES_MAX);
      ring.ask(ASK_SPARE);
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
