// The WAL thread's writer: consumes the ring, and creates, rotates and closes segments.
//
// A failed write or sync is never retried, because the state of the disk is then unknown. The WAL
// stays failed until a new segment and a new snapshot are durable.
import type { Disk, DiskFile } from "../disk/disk_interface.ts";
import { FRAME_CLOSED } from "../files/frame.ts";
import { FrameAppender, type PartSource, type SyncStart } from "./frame_appender.ts";
import { ROLE_WAL_THREAD } from "../wal_state.ts";
import { LOG_WORKING, type Ring, unitsOf } from "../ring.ts";
import {
  AFTER_FAILURE,
  encodeFileHeader,
  FILE_HEADER_BYTES,
  randomId,
  segmentName,
} from "../files/segment.ts";
import { writeZeros } from "../disk/zeros.ts";
import { closeQuietly } from "../../runtime/quiet_close.ts";

interface LogWriterOptions {
  readonly disk: Disk;
  readonly ring: Ring;
  readonly parts: PartSource;
  readonly serverId: Uint8Array;
  /** The sequence number of the first record to be written. */
  readonly firstSequence: number;
  readonly segmentBytesMax?: number;
  /** Whether the records may have blocks of rows. */
  readonly hasBlocks?: boolean;
}

/**
 * The next segment, which the snapshot thread fills with zeros in advance. Syncing a write to it
 * then needs no metadata update.
 */
const SPARE_NAME = "spare.tmp";

export class LogWriter extends FrameAppender {
  readonly #disk: Disk;
  readonly #serverId: Uint8Array;
  readonly #hasBlocks: boolean;
  #segmentFirstSequence = 0;
  #isPrefilled = false;
  #hasSpare = false;
  /** A second handle of the segment, because a background sync occupies one. */
  #syncFile: DiskFile | null = null;
  #isSyncing = false;
  /** The background sync whose outcome has yet to be applied. */
  #background: { readonly start: SyncStart; error: Error | null } | null = null;

  constructor(options: LogWriterOptions) {
    super(options.ring, ROLE_WAL_THREAD, options.parts, options.segmentBytesMax);
    this.#disk = options.disk;
    this.#serverId = options.serverId;
    this.#hasBlocks = options.hasBlocks ?? false;
    this.nextSequence = options.firstSequence;
    this.syncedSequence = options.firstSequence - 1;
  }

  /**
   * Catches up after taking the writer role, since workers may have written to the segment
   * meanwhile. If a worker's write failed, abandons the segment and returns false.
   */
  takeOver(): boolean {
    const ring = this.ring;
    // Skip the sequence numbers that workers have used, even if their last write failed.
    this.resume();
    if (!ring.hasFailedInPlace) return true;
    this.abandon();
    return false;
  }

  /** Whether a background sync is running. Only the event loop can end it. */
  get isSyncing(): boolean {
    return this.#isSyncing;
  }

  /** Starts a sync during which all threads can write. Returns false if one is unfinished. */
  startSync(): boolean {
    if (this.#isSyncing || this.#background !== null) return false;
    this.#background = { start: this.noteSyncStart(), error: null };
    this.#isSyncing = true;
    this.#syncFile!.startSync((error) => {
      if (this.#background !== null) this.#background.error = error;
      this.#isSyncing = false;
      this.ring.forceWake();
    });
    return true;
  }

  /** Applies the outcome of a background sync that has ended. Throws its disk error. */
  finishSync(): void {
    if (this.#isSyncing || this.#background === null) return;
    const { start, error } = this.#background;
    this.#background = null;
    if (error !== null) throw error;
    this.noteSyncEnd(start);
  }

  /** The sequence number of the next record. */
  get sequence(): number {
    return this.nextSequence;
  }

  /** Whether the segment has less than `bytes` left. */
  endsWithin(bytes: number): boolean {
    return this.at + bytes > this.segmentBytesMax;
  }

  get isPrefilled(): boolean {
    return this.#isPrefilled;
  }

  /** Whether there is a segment to write to. */
  get isOpen(): boolean {
    return this.file !== null;
  }

  /** Notes that a prefilled file is ready to become the next segment. */
  spareIsReady(): void {
    this.#hasSpare = true;
    this.ring.setNumber("hasSpare", 1);
  }

  /** Starts a segment at the next sequence number. Throws on a disk error. */
  open(isAfterFailure = false): void {
    this.assertRole();
    const name = segmentName(this.nextSequence), temporary = `${name}.tmp`;
    const isPrefilled = this.#hasSpare && !isAfterFailure;
    if (isPrefilled) this.#disk.rename(SPARE_NAME, temporary);
    this.#dropSpare();
    const file = isPrefilled ? this.#disk.open(temporary) : this.#disk.create(temporary);
    try {
      const segmentId = randomId();
      file.write(
        encodeFileHeader({
          isSnapshot: false,
          flags: isAfterFailure ? AFTER_FAILURE : 0,
          serverId: this.#serverId,
          firstSequence: this.nextSequence,
          segmentId,
          hasBlocks: this.#hasBlocks,
        }),
        0,
      );
      const startMs = performance.now();
      file.sync();
      // Seed the average, so that workers know the disk's speed before they first sync in place.
      if (this.ring.number("syncMsMean") === 0) {
        this.ring.setNumber("syncMsMean", performance.now() - startMs);
      }
      this.#disk.rename(temporary, name);
      this.#disk.syncDirectory();
      this.#syncFile = this.#disk.open(name);
      this.segmentId = segmentId;
    } catch (error) {
      file.close();
      for (const each of [temporary, name]) this.#tryRemove(each);
      throw error;
    }
    this.file = file;
    this.at = FILE_HEADER_BYTES;
    this.#segmentFirstSequence = this.nextSequence;
    this.#isPrefilled = isPrefilled;
    this.ring.setNumber("segmentFirst", this.nextSequence);
    this.ring.setNumber("segmentBytes", this.at);
    this.ring.setNumber("sequence", this.nextSequence - 1);
    this.ring.beginSegment(this.segmentId);
  }

  /** Closes the segment and starts the next, unless it is empty. Throws on a disk error. */
  rotate(): void {
    if (this.nextSequence === this.#segmentFirstSequence) return;
    this.#endSegment();
    this.open();
  }

  /**
   * Switches to the prefilled file. It replaces the current segment if that is empty. Throws on a
   * disk error.
   */
  adoptSpare(): void {
    // A segment with the AFTER_FAILURE flag must not be replaced until its snapshot is durable.
    if (this.ring.state !== LOG_WORKING) return;
    if (this.nextSequence !== this.#segmentFirstSequence) return this.rotate();
    this.#detachFile()!.close();
    this.open();
  }

  /**
   * Writes the clean-shutdown marker and closes the segment. Call it once everything is written and
   * synced.
   */
  close(): void {
    if (this.file === null) return;
    if (this.#hasSpare && this.#disk.list().includes(SPARE_NAME)) this.#disk.remove(SPARE_NAME);
    this.writeFrame(0, [], FRAME_CLOSED);
    this.#endSegment();
  }

  /** Discards the published records. Call it repeatedly while the WAL is failed. */
  discard(): void {
    this.assertRole();
    const ring = this.ring;
    while (!ring.isEmpty) {
      const lengthBytes = ring.recordAt(ring.head);
      if (lengthBytes < 0) return;
      this.nextSequence++;
      if (ring.hasParts(ring.head)) this.consumeParts(() => true);
      else ring.consume((ring.head + unitsOf(lengthBytes)) | 0);
    }
  }

  /** Gives up the segment after a failed write or sync. */
  abandon(): void {
    const file = this.#detachFile();
    this.#background = null;
    this.#dropSpare();
    this.ring.setNumber("isReopened", 0);
    closeQuietly(file);
    this.ring.setNumber("unsyncedSinceMs", 0);
    this.ring.setNumber("unsyncedBytes", 0);
    this.ring.clearFailedInPlace();
    this.discard();
  }

  /**
   * Starts a segment after a failure. It is valid only together with a later snapshot. Throws on a
   * disk error.
   */
  reopen(): void {
    // Skip a sequence number even if nothing was discarded, because the old segment may hold
    // unacknowledged records.
    this.nextSequence++;
    this.open(true);
    this.ring.setNumber("isReopened", 1);
  }

  /**
   * Accepts writes again, once a durable snapshot covers the discarded records. Throws on a disk
   * error.
   */
  resumeWrites(): void {
    this.drain();
    // Sync even if nothing was written, because readers may be waiting for the positions of
    // discarded records.
    this.sync();
    this.ring.setWorking();
  }

  /**
   * Removes a file if possible. Each attempt to reopen on a failing disk uses a new name, so
   * leftover files would accumulate.
   */
  #tryRemove(name: string): void {
    try {
      this.#disk.remove(name);
    } catch {
      // It does not exist, or the disk fails here too. Startup will remove it.
    }
  }

  #dropSpare(): void {
    this.#hasSpare = false;
    this.ring.setNumber("hasSpare", 0);
  }

  #endSegment(): void {
    if (this.#isPrefilled) this.file!.truncate(this.at);
    this.sync();
    this.ring.addNumber("sizeBytes", this.at);
    this.#detachFile()!.close();
  }

  /** Stops all use of the segment, and returns its file for the caller to close. */
  #detachFile(): DiskFile | null {
    const file = this.file;
    this.ring.endSegment();
    closeQuietly(this.#syncFile);
    this.file = this.#syncFile = null;
    return file;
  }

  /** Starts a new segment if the frame does not fit in the current one. */
  protected override ensureSegmentSpace(bytes: number): boolean {
    if (this.endsWithin(bytes) && this.at > FILE_HEADER_BYTES) this.rotate();
    return true;
  }
}

/**
 * Creates the zero-filled file for the next segment. On a disk error it removes the file and
 * throws.
 */
export function makeSpare(disk: Disk, sizeBytes: number): void {
  const file = disk.create(SPARE_NAME);
  try {
    writeZeros(file, 0, sizeBytes);
    file.sync();
  } catch (error) {
    // If the disk is full, the WAL needs the space.
    disk.remove(SPARE_NAME);
    throw error;
  } finally {
    file.close();
  }
}
