// Keeps the log short and ready: decides when a snapshot is made, makes it, and fills segments ahead of need.
//
// The log's writer stays the only one that counts sequences. Disk, clocks and waiting are handed in; it knows no thread.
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

/** After a snapshot that failed: at least so long, and so many times as long as it took. */
const RETRY_PAUSE_MS = 1000;
const RETRY_PAUSE_PART = 4;
/** Smaller steps back of the clock are not worth a snapshot. */
const PUT_BACK_MS_MIN = 1000;
/** No segment is filled ahead where there is not space for so many, and for so long it is not looked at again. */
const SPARE_ROOM = 4;
const PREFILL_PAUSE_MS = 30_000;

interface LogKeeperOptions {
  readonly disk: Disk;
  /** What the file system tells of its space. */
  readonly room: () => DiskRoom;
  readonly ring: Ring;
  readonly store: Store;
  readonly serverId: Uint8Array;
  readonly table: () => Uint8Array;
  /** The time by which entries expire. */
  readonly clock: Clock;
  /** For intervals: any clock that is never put back. */
  readonly nowMs: () => number;
  /** Waits until the log's writer has done what it was asked for; false if it does not. */
  readonly waitDone: (what: number, number: number) => boolean;
  /** Runs between two holds of a shard's lock. */
  readonly pause: () => void;
  readonly log: (level: "info" | "error", text: string) => void;
}

export class LogKeeper {
  readonly #options: LogKeeperOptions;
  readonly #room: RoomKeeper;
  readonly #snapshots: SnapshotKeeper;
  /** Times of `nowMs()`. */
  #retryAfterMs = -Infinity;
  #prefillAfterMs = -Infinity;
  #startedAtMs = 0;
  /** How far the clock had been put back when the last snapshot began. */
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
    // It sets the WAL's bound at once, from the sizes that were just measured.
    const usedBytes = () => store.uncompressedBytes();
    this.#room = new RoomKeeper({ disk, ring, room, usedBytes, nowMs });
  }

  /** Makes a snapshot and drops what it covers; gives why not, or null. Blocks until it is done. */
  snapshot(): string | null {
    const { ring } = this.#options;
    if (ring.state !== LOG_WORKING) return this.#failed(`the WAL has failed: ${ring.reason}`);
    return this.#snapshot();
  }

  /** Call it some times a second: does what is due. */
  look(): void {
    const { ring, nowMs } = this.#options, isPausing = nowMs() < this.#retryAfterMs;
    if (ring.state !== LOG_WORKING) {
      if (ring.number("isReopened") === 0 || isPausing) return;
      if (this.#snapshot() === null) ring.ask(ASK_HEALED);
      else this.#pause();
      return;
    }
    this.#prefill();
    // Without a segment the log rotates, or has ended.
    if (ring.segmentSerial === 0) return;
    // Also in a pause: commands wait for the space that it finds.
    const isShort = this.#room.look();
    if (!isPausing && (isShort || this.#isLong() || this.#isPutBack())) {
      if (this.#snapshot() !== null) this.#pause();
    }
  }

  #snapshot(): string | null {
    const { ring, clock, nowMs, waitDone } = this.#options, { putBackMs } = clock;
    const count = ring.number("snapshots"), { failures } = ring;
    if (ring.state === LOG_WORKING) {
      // What waits in the ring takes its space before that of the snapshot is reckoned.
      waitDone(ASK_SYNC, ring.ask(ASK_SYNC));
      // A snapshot that began now would not learn that groups are missing from the log before it.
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
      // It stands, and writes may go on by it.
      this.#pause();
      this.#options.log("error", `cannot remove obsolete files after a snapshot: ${why}`);
      return null;
    } finally {
      ring.setNumber("snapshotRunningSinceMs", 0);
      this.#measure();
      this.#room.end(ring.number("snapshots") !== count);
    }
  }

  /** No snapshot is begun by itself for a while. */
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
      // The disk is in trouble; the log's writer reports it.
    }
  }

  #measure(): void {
    try {
      this.#options.ring.setNumber("sizeBytes", this.#snapshots.measureBytes());
    } catch {
      // The disk is in trouble; the log's writer reports it.
    }
  }

  /** The log has expiry times by the clock as it was: a restart would keep those entries for longer than they were given. */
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
    // In this order: the log's writer takes the spare that it was told of, and then answers.
    if (ring.asked(ASK_SPARE) >= 0 || ring.number("hasSpare") !== 0) return;
    if (nowMs() < this.#prefillAfterMs) return;
    try {
      // Space that the log itself may need soon is not filled ahead.
      if (room().freeBytes < SPARE_ROOM * SEGMENT_BYTES_MAX) {
        this.#prefillAfterMs = nowMs() + PREFILL_PAUSE_MS;
        return;
      }
      // Where the user has a quota, the spare may fill all that is left of it before that is seen.
      this.#room.prepare();
      makeSpare(disk, SEGMENT_BYTES_MAX);
      ring.ask(ASK_SPARE);
    } catch (error) {
      // Segments grow as they are written then. A file system that tells of space that is not there is not believed again.
      this.#prefillAfterMs = isDiskFull(error) ? Infinity : nowMs() + PREFILL_PAUSE_MS;
    }
  }
}

/** How long the snapshot is that a start has read; 0 without one. */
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
