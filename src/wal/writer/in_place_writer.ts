// In-place WAL writes: a worker whose replies wait for the WAL writes it itself. Under `always` it
// also syncs, if the disk is fast.
//
// Waking the WAL thread and being woken by it takes about 0.1 ms, which is far longer than a write
// and nearly as long as a sync on a fast disk. So a worker that finds the writer role free takes
// it, and writes everything published so far. Anything that would keep its other clients waiting is
// left to the WAL thread: long writes, segment rotation, and a slow or failing disk.
import { isDiskFull, isOutOfDescriptors, isProgramError } from "../disk/disk_errors.ts";
import type { Disk } from "../disk/disk_interface.ts";
import { FrameAppender, type PartSource } from "./frame_appender.ts";
import { FSYNC_ALWAYS, ROLE_FREE, ROLE_WAL_THREAD } from "../wal_state.ts";
import { LOG_WORKING, type Ring } from "../ring.ts";
import { segmentName } from "../files/segment.ts";
import { closeQuietly } from "../../runtime/quiet_close.ts";

/**
 * Under `always`, a worker writes and syncs the WAL itself while syncs average less than this,
 * because a round trip to the WAL thread takes 0.1 ms. Slower syncs overlap with serving clients.
 */
export const IN_PLACE_SYNC_MS_MAX = 0.5;
/** The most that a worker writes at a time, which takes a millisecond or two. */
export const IN_PLACE_BYTES_MAX = 2 * 2 ** 20;
/** How long a worker blocks for the role. Another worker's write usually takes microseconds. */
const ROLE_PAUSE_MS = 0.2;
/**
 * A write that takes this long has waited for the disk. The worker then leaves writing to the WAL
 * thread for STALL_FACTOR times as long, so that reads are served.
 */
export const STALL_MS = 50;
const STALL_FACTOR = 20;

export class InPlaceWriter extends FrameAppender {
  readonly #disk: Disk;
  /** The serial number of the segment that `file` refers to, or 0 for none. */
  #segmentSerial = 0;
  /** The file offset at which the current write must stop. */
  #stopAt = 0;
  #stalledUntilMs = 0;

  constructor(disk: Disk, ring: Ring, role: number, parts: PartSource, segmentBytesMax?: number) {
    super(ring, role, parts, segmentBytesMax);
    this.#disk = disk;
  }

  /** Whether the average sync is fast enough for a worker to wait for it. */
  get isFast(): boolean {
    const ring = this.ring;
    return ring.fsync === FSYNC_ALWAYS && !ring.isFailed &&
      ring.number("syncMsMean") < IN_PLACE_SYNC_MS_MAX;
  }

  /**
   * Writes and syncs the published records. If it returns false, wait for `Ring.syncedChanged()`,
   * which resolves when another thread has synced them or the WAL has failed.
   */
  write(): boolean {
    const ring = this.ring;
    if (!this.isFast || !ring.takeRole(this.role)) {
      // A worker that holds the role will sync and notify us. Otherwise wake the WAL thread.
      if (ring.role === ROLE_WAL_THREAD || ring.role === ROLE_FREE) ring.wake();
      return false;
    }
    const isDone = this.#writeAndRelease(true);
    if (!isDone) ring.wake();
    return isDone;
  }

  /** Writes the published records without a sync, or wakes the WAL thread to do so. */
  append(): void {
    const ring = this.ring, { tail } = ring, startMs = performance.now();
    if (startMs >= this.#stalledUntilMs && ring.takeRole(this.role, ROLE_PAUSE_MS)) {
      this.#writeAndRelease(false);
      const tookMs = performance.now() - startMs;
      if (tookMs >= STALL_MS) this.#stalledUntilMs = startMs + tookMs * STALL_FACTOR;
    }
    // If nothing is left to write, the WAL thread need only be awake for the next sync.
    if (ring.isConsumed(tail)) ring.wake();
    else ring.forceWake();
  }

  protected override ensureSegmentSpace(bytes: number): boolean {
    return this.at + bytes <= this.#stopAt && super.ensureSegmentSpace(bytes);
  }

  /** Large values take too long to sync in place. */
  protected override writeParts(pieces: Uint8Array[], bytes: number): boolean {
    return this.ring.fsync !== FSYNC_ALWAYS && super.writeParts(pieces, bytes);
  }

  /** Writes what it can, and releases the role. Returns whether it has synced. */
  #writeAndRelease(withSync: boolean): boolean {
    const ring = this.ring;
    try {
      if (ring.state !== LOG_WORKING || !this.#openSegment()) return false;
      this.#stopAt = this.at + IN_PLACE_BYTES_MAX;
      if (!this.#drainUnlessFull() || !withSync) return false;
      this.sync();
      ring.addNumber("syncsInPlace", 1);
      return true;
    } catch (error) {
      if (isProgramError(error)) throw error;
      // The WAL thread will start a new segment. Waiting clients learn that the write has failed.
      this.#closeSegment();
      ring.failInPlace((error as Error).message);
      return false;
    } finally {
      ring.releaseRole();
    }
  }

  /** Closes a segment that is no longer current, so that deleting it frees its disk space. */
  closeOldSegment(): void {
    if (this.#segmentSerial !== this.ring.segmentSerial) this.#closeSegment();
  }

  /**
   * Writes the published records, and returns whether there is anything to sync. On a full disk it
   * leaves the rest to the WAL thread, which has reserved space.
   */
  #drainUnlessFull(): boolean {
    try {
      return this.drain();
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      // A partial frame at the end would count as corruption once another segment follows.
      this.file!.truncate(this.at);
      this.ring.wake();
      return this.hasUnsynced;
    }
  }

  /**
   * Opens the current segment. Returns false if there is none, or if this thread cannot open it.
   */
  #openSegment(): boolean {
    const ring = this.ring, segment = ring.segmentSerial;
    if (segment !== this.#segmentSerial) {
      this.#closeSegment();
      if (segment === 0) return false;
      try {
        this.file = this.#disk.open(segmentName(ring.number("segmentFirst")));
      } catch (error) {
        // Leave it to the WAL thread, which has the segment open and holds spare descriptors.
        if (isOutOfDescriptors(error)) return false;
        throw error;
      }
      this.segmentId = ring.segmentId;
      this.#segmentSerial = segment;
    }
    this.resume();
    return this.file !== null;
  }

  #closeSegment(): void {
    const file = this.file;
    this.file = null;
    this.#segmentSerial = 0;
    closeQuietly(file);
  }
}
