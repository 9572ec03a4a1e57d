// Appends records from the ring to the current segment as frames, and syncs them. The caller must
// hold the writer role.
//
// The records that are published at a given time form one frame. All state that the next holder of
// the role needs is kept in shared memory. Subclasses open the files.
import { FRAME_PAYLOAD_BYTES_MAX, SEGMENT_BYTES_MAX } from "../../limits.ts";
import type { DiskFile } from "../disk/disk_interface.ts";
import { FRAME_HEADER_BYTES, FRAME_RECORDS, writeFrameHeader } from "../files/frame.ts";
import {
  HIGH_WORD,
  NIL,
  paddedTo8,
  RECORD_HEADER_BYTES,
  recordFirstWord,
  recordSecondWord,
} from "../record.ts";
import { JOINED_WRITES, SYNC_MEAN_WEIGHT } from "../wal_state.ts";
import { type Ring, unitsOf } from "../ring.ts";

/**
 * A payload up to this size is copied after its header, so that the frame takes one write. A longer
 * payload is written from the ring, because the copy would cost more than the second write.
 */
const COPIED_PAYLOAD_BYTES_MAX = 65_536;

/** Resolves the records that refer to large values in the store. */
export interface PartSource {
  /** Returns the complete bytes of the record's effects, in order. */
  pieces(record: Uint8Array): Uint8Array[];
  /** Unpins the record's values, once it has been written or discarded. */
  release(record: Uint8Array): void;
}

/** The state of the WAL when a sync started. */
export interface SyncStart {
  readonly startedAtMs: number;
  /** The ring's cursors. */
  readonly head: number;
  readonly synced: number;
  /** The last record that the sync covers, and the unsynced bytes up to its end. */
  readonly sequence: number;
  readonly bytes: number;
  readonly writes: number;
}

export class FrameAppender {
  /** The current segment, or null if none is open. */
  protected file: DiskFile | null = null;
  protected segmentId = 0n;
  /** The file offset of the next frame. */
  protected at = 0;
  /** The sequence number of the next record, and of the last one known to be synced. */
  protected nextSequence = 1;
  protected syncedSequence = 0;
  protected readonly buffer = new Uint8Array(FRAME_HEADER_BYTES + COPIED_PAYLOAD_BYTES_MAX);

  /** `role` is the value that identifies this writer as the holder of the writer role. */
  constructor(
    protected readonly ring: Ring,
    protected readonly role: number,
    protected readonly parts: PartSource,
    protected readonly segmentBytesMax: number = SEGMENT_BYTES_MAX,
  ) {}

  /** Whether any thread has written frames that are not synced yet. */
  get hasUnsynced(): boolean {
    return this.ring.number("unsyncedBytes") > 0;
  }

  /**
   * Throws unless this writer holds the role. Concurrent writers would overwrite each other's
   * frames, and the loss would show only after a crash.
   */
  protected assertRole(): void {
    if (this.ring.role !== this.role) {
      throw new TypeError(
        `WAL writer ${this.role} does not hold the writer role: ${this.ring.role} does`,
      );
    }
  }

  /** Continues the segment where the previous holder of the role stopped. */
  protected resume(): void {
    const ring = this.ring;
    this.at = ring.number("segmentBytes");
    this.nextSequence = ring.number("sequence") + 1;
    this.syncedSequence = ring.number("syncedSequence");
  }

  /**
   * Writes all records published so far. Returns true if there were any. Throws on a disk error.
   */
  drain(): boolean {
    this.assertRole();
    // Stop at the current tail. Otherwise records that keep arriving would be written as many small
    // frames, while clients wait for the sync.
    const ring = this.ring, end = ring.tail;
    let wrote = false;
    while (((end - ring.head) | 0) > 0) {
      const head = ring.head;
      let cursor = head, records = 0, bytes = 0;
      while (bytes < FRAME_PAYLOAD_BYTES_MAX) {
        const lengthBytes = ring.recordAt(cursor);
        if (lengthBytes < 0 || ring.hasParts(cursor)) break;
        const units = unitsOf(lengthBytes);
        cursor = (cursor + units) | 0;
        bytes += units * 8;
        records++;
        if (cursor === end) break;
      }
      if (records === 0) {
        // An ordinary record may have been published since the loop above, so check again that the
        // record at the head has parts.
        if (ring.isEmpty || ring.recordAt(head) < 0 || !ring.hasParts(head)) break;
        if (!this.consumeParts((pieces, bytes) => this.writeParts(pieces, bytes))) break;
      } else {
        if (!this.ensureSegmentSpace(FRAME_HEADER_BYTES + bytes)) break;
        this.writeFrame(records, this.#payloadOf(head, cursor, bytes));
        ring.consume(cursor);
      }
      wrote = true;
    }
    return wrote;
  }

  #payloadOf(from: number, to: number, bytes: number): Uint8Array[] {
    if (bytes > COPIED_PAYLOAD_BYTES_MAX) return this.ring.pieces(from, to);
    this.ring.copy(from, to, this.buffer, FRAME_HEADER_BYTES);
    return [this.buffer.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + bytes)];
  }

  /**
   * Makes the written frames durable, and wakes the threads that wait for them. Throws on a disk
   * error.
   */
  sync(): void {
    const start = this.noteSyncStart();
    this.file!.sync();
    this.noteSyncEnd(start);
  }

  protected noteSyncStart(): SyncStart {
    this.assertRole();
    const { head, synced } = this.ring, bytes = this.ring.number("unsyncedBytes");
    const sequence = this.nextSequence - 1, writes = this.ring.number("writes");
    return { startedAtMs: performance.now(), head, synced, sequence, bytes, writes };
  }

  /** Marks the frames from before the start of a successful sync as durable. */
  protected noteSyncEnd({ startedAtMs, head, synced, sequence, bytes, writes }: SyncStart): void {
    this.assertRole();
    const ring = this.ring;
    const tookMs = performance.now() - startedAtMs, meanMs = ring.number("syncMsMean");
    ring.addNumber("syncs", 1);
    ring.addNumber("syncMsTotal", tookMs);
    ring.setNumber("syncMsLast", tookMs);
    ring.setNumber("syncMsMean", meanMs + (tookMs - meanMs) * SYNC_MEAN_WEIGHT);
    ring.noteSyncTime(tookMs);
    // The end of a segment, or a change to `always`, may have overtaken a background sync.
    if (ring.synced !== synced) return;
    this.syncedSequence = sequence;
    ring.setNumber("syncedSequence", sequence);
    ring.setNumber("syncedWrites", writes);
    ring.addNumber("unsyncedBytes", -bytes);
    ring.setNumber("unsyncedSinceMs", 0);
    ring.setSynced(head);
  }

  /**
   * Consumes the record at the head, which refers to large values, if `use` accepts the pieces of
   * its effects. Returns whether it did.
   */
  protected consumeParts(use: (pieces: Uint8Array[], bytes: number) => boolean): boolean {
    const ring = this.ring, lengthBytes = ring.recordAt(ring.head), units = unitsOf(lengthBytes);
    const end = (ring.head + units) | 0, copy = new Uint8Array(units * 8);
    ring.copy(ring.head, end, copy, 0);
    const record = copy.subarray(RECORD_HEADER_BYTES, RECORD_HEADER_BYTES + lengthBytes);
    const pieces = this.parts.pieces(record);
    const bytes = pieces.reduce((sum, piece) => sum + piece.length, 0);
    if (!use(pieces, bytes)) return false;
    ring.consume(end);
    ring.addReferred(-bytes);
    this.parts.release(record);
    return true;
  }

  /**
   * Writes a record that refers to large values as its own frame, if there is space for it. A record
   * that no frame can hold fails the WAL like a disk error, so that a snapshot saves its changes.
   */
  protected writeParts(pieces: Uint8Array[], bytes: number): boolean {
    if (paddedTo8(RECORD_HEADER_BYTES + bytes) >= HIGH_WORD) {
      throw new Error(`a record of ${bytes} bytes is too long for a frame`);
    }
    const header = new Uint8Array(RECORD_HEADER_BYTES), view = new DataView(header.buffer);
    view.setInt32(0, recordFirstWord(bytes, false), true);
    view.setInt32(4, recordSecondWord(bytes), true);
    if (!this.ensureSegmentSpace(FRAME_HEADER_BYTES + unitsOf(bytes) * 8)) return false;
    this.writeFrame(1, [header, ...pieces, new Uint8Array(-bytes & 7).fill(NIL)]);
    return true;
  }

  /** Returns whether a frame of `bytes` fits in the segment. A subclass may start a new segment. */
  protected ensureSegmentSpace(bytes: number): boolean {
    return this.at + bytes <= this.segmentBytesMax;
  }

  protected writeFrame(records: number, pieces: readonly Uint8Array[], kind = FRAME_RECORDS): void {
    let bytes = FRAME_HEADER_BYTES;
    for (const piece of pieces) bytes += piece.length;
    writeFrameHeader(
      this.buffer,
      {
        records: records,
        firstSequence: this.nextSequence,
        syncedSequence: this.syncedSequence,
        segmentId: this.segmentId,
        kind,
      },
      pieces,
    );
    const file = this.file!;
    // Usually the payload already follows the header in the buffer, so one write is enough.
    if (pieces.length === 1 && pieces[0].buffer === this.buffer.buffer) {
      file.write(this.buffer.subarray(0, bytes), this.at);
    } else {
      let at = this.at;
      file.write(this.buffer.subarray(0, FRAME_HEADER_BYTES), at);
      at += FRAME_HEADER_BYTES;
      for (const piece of pieces) {
        if (piece.length > 0) file.write(piece, at);
        at += piece.length;
      }
    }
    this.at += bytes;
    this.nextSequence += records;
    const ring = this.ring;
    ring.setNumber("sequence", this.nextSequence - 1);
    ring.addNumber("frames", 1);
    ring.addNumber("bytes", bytes);
    ring.addNumber("groups", records);
    ring.addNumber("writes", records + Atomics.exchange(ring.words, JOINED_WRITES, 0));
    ring.addNumber("unsyncedBytes", bytes);
    ring.setNumber("segmentBytes", this.at);
  }
}
