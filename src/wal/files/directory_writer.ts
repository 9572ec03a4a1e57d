// Creation of a complete data directory from records: an optional snapshot, and the WAL after it.
//
// All files are written and synced under temporary names, which startup ignores. They are then
// renamed, the snapshot last. An interrupted run therefore never leaves a directory on which a
// server would start with partial data.
import { grown } from "../../bytes/grown_array.ts";
import { FRAME_PAYLOAD_BYTES_MAX, SEGMENT_BYTES_MAX, SNAPSHOT_FRAME_BYTES } from "../../limits.ts";
import type { Disk, DiskFile } from "../disk/disk_interface.ts";
import {
  FRAME_CLOSED,
  FRAME_HEADER_BYTES,
  FRAME_RECORDS,
  FRAME_SNAPSHOT_END,
  writeFrameHeader,
} from "./frame.ts";
import {
  NIL,
  paddedTo8,
  RECORD_HEADER_BYTES,
  recordFirstWord,
  recordSecondWord,
} from "../record.ts";
import {
  encodeFileHeader,
  FILE_HEADER_BYTES,
  randomId,
  segmentName,
  snapshotName,
} from "./segment.ts";
import { SET_HASHES } from "../effect_kinds.ts";
import { EffectReader } from "../encoding/effect_reader.ts";
import { closeQuietly } from "../../runtime/quiet_close.ts";

export interface DirectoryWritten {
  readonly files: readonly string[];
  readonly snapshotRecords: number;
  readonly records: number;
  /** The sequence number of the next WAL record. */
  readonly nextSequence: number;
}

interface DirectoryWriterOptions {
  readonly disk: Disk;
  readonly serverId: Uint8Array;
  readonly segmentBytesMax?: number;
}

/** A file that is being written. It collects records into frames. */
class FramedFile {
  readonly #file: DiskFile;
  readonly #segmentId = randomId();
  readonly #serverId: Uint8Array;
  readonly isSnapshot: boolean;
  #at = FILE_HEADER_BYTES;
  #payload = new Uint8Array(65_536);
  #length = 0;
  #pendingRecords = 0;
  #hasBlocks = false;
  records = 0;

  constructor(
    file: DiskFile,
    serverId: Uint8Array,
    /** The sequence number of a segment's first record. 0 for a snapshot. */
    readonly firstSequence: number,
  ) {
    this.#file = file;
    this.#serverId = serverId;
    this.isSnapshot = firstSequence === 0;
  }

  get bytes(): number {
    return this.#at + FRAME_HEADER_BYTES + this.#length;
  }

  add(effects: Uint8Array): void {
    const bytesMax = this.isSnapshot ? SNAPSHOT_FRAME_BYTES : FRAME_PAYLOAD_BYTES_MAX;
    const bytes = paddedTo8(RECORD_HEADER_BYTES + effects.byteLength);
    if (this.#length > 0 && this.#length + bytes > bytesMax) this.flush();
    if (this.#length + bytes > this.#payload.byteLength) {
      const capacity = Math.max(this.#length + bytes, this.#payload.byteLength * 2);
      this.#payload = grown(this.#payload.subarray(0, this.#length), capacity);
    }
    const view = new DataView(this.#payload.buffer), at = this.#length;
    view.setInt32(at, recordFirstWord(effects.byteLength, false), true);
    view.setInt32(at + 4, recordSecondWord(effects.byteLength), true);
    this.#payload.set(effects, at + RECORD_HEADER_BYTES);
    this.#length += bytes;
    this.#payload.fill(NIL, at + RECORD_HEADER_BYTES + effects.byteLength, this.#length);
    this.#pendingRecords++;
    this.#hasBlocks ||= hasBlock(effects);
  }

  flush(): void {
    if (this.#pendingRecords === 0) return;
    this.#frame(FRAME_RECORDS, this.#payload.subarray(0, this.#length));
    this.records += this.#pendingRecords;
    this.#pendingRecords = this.#length = 0;
  }

  /** Writes the end marker and the file header, then syncs and closes the file. */
  end(firstSequence: number, isLast: boolean): void {
    this.flush();
    if (this.isSnapshot) this.#frame(FRAME_SNAPSHOT_END, new Uint8Array(0));
    else if (isLast) this.#frame(FRAME_CLOSED, new Uint8Array(0));
    const { isSnapshot } = this;
    const header = { isSnapshot, flags: 0, serverId: this.#serverId, firstSequence };
    this.#file.write(
      encodeFileHeader({ ...header, segmentId: this.#segmentId, hasBlocks: this.#hasBlocks }),
      0,
    );
    this.#file.sync();
    this.#file.close();
  }

  close(): void {
    this.#file.close();
  }

  #frame(kind: number, payload: Uint8Array): void {
    const header = new Uint8Array(FRAME_HEADER_BYTES), isEnd = kind === FRAME_SNAPSHOT_END;
    const firstSequence = this.firstSequence + this.records;
    writeFrameHeader(header, {
      records: this.#pendingRecords,
      firstSequence: isEnd ? this.records : this.isSnapshot ? 0 : firstSequence,
      // The file gets its final name only once it is fully synced. All earlier records can thus be
      // declared synced, and recovery treats any error in them as corruption, not as a torn write.
      syncedSequence: this.isSnapshot ? 0 : firstSequence - 1,
      segmentId: this.#segmentId,
      kind,
    }, [payload]);
    this.#file.write(header, this.#at);
    if (payload.byteLength > 0) this.#file.write(payload, this.#at + header.length);
    this.#at += header.length + payload.byteLength;
  }
}

const SNAPSHOT_TEMPORARY = "snapshot-made.tmp";

export class DirectoryWriter {
  readonly #disk: Disk;
  readonly #serverId: Uint8Array;
  readonly #segmentBytesMax: number;
  readonly #temporaries: string[] = [];
  readonly #segments: string[] = [];
  #snapshot: FramedFile | null = null;
  #segment: FramedFile | null = null;
  #firstSequence = 0;
  #sequence = 0;

  constructor({ disk, serverId, segmentBytesMax }: DirectoryWriterOptions) {
    this.#disk = disk;
    this.#serverId = serverId;
    this.#segmentBytesMax = segmentBytesMax ?? SEGMENT_BYTES_MAX;
  }

  /** Whether there is a snapshot, empty or not. */
  get hasSnapshot(): boolean {
    return this.#snapshot !== null;
  }

  /**
   * Starts a snapshot, even if it stays empty. Like all methods here, it throws on a disk error.
   */
  beginSnapshot(): void {
    if (this.#firstSequence !== 0) throw new Error("a snapshot was started after its WAL");
    this.#snapshot ??= new FramedFile(this.#create(SNAPSHOT_TEMPORARY), this.#serverId, 0);
  }

  /** Adds a record to the snapshot. Its effects stay together in one frame. */
  snapshotRecord(effects: Uint8Array): void {
    this.beginSnapshot();
    this.#snapshot!.add(effects);
  }

  /** Starts the WAL. `sequence` is the number of its first record, at least 1. */
  beginLog(sequence: number): void {
    if (this.#firstSequence !== 0) throw new Error("the WAL was started twice");
    // A WAL that starts after sequence 1 needs a snapshot. Conversely, a WAL that has a snapshot
    // must not start at 1. It would look complete by itself, so a server could start on it if we
    // crashed before renaming the snapshot.
    if (sequence > 1) this.beginSnapshot();
    this.#firstSequence = this.#sequence = this.hasSnapshot ? Math.max(2, sequence) : sequence;
  }

  /** Appends a record to the WAL. */
  record(effects: Uint8Array): void {
    const segment = this.#segment;
    if (segment !== null && segment.bytes + effects.byteLength + 8 > this.#segmentBytesMax) {
      this.#endSegment(false);
    }
    if (this.#segment === null) this.#beginSegment(this.#sequence);
    this.#segment!.add(effects);
    this.#sequence++;
  }

  /** Finishes all files and gives them their final names. */
  finish(): DirectoryWritten {
    const disk = this.#disk, firstSequence = Math.max(1, this.#firstSequence);
    // Write at least one file, to distinguish an empty data set from an unused directory.
    if (!this.hasSnapshot && this.#segments.length === 0) this.#beginSegment(firstSequence);
    const files = [...this.#segments];
    if (this.#segment !== null) this.#endSegment(true);
    const snapshotRecords = this.#endSnapshot(firstSequence);
    disk.syncDirectory();
    for (const name of this.#segments.toReversed()) disk.rename(`${name}.tmp`, name);
    disk.syncDirectory();
    if (snapshotRecords >= 0) {
      const name = snapshotName(firstSequence);
      disk.rename(SNAPSHOT_TEMPORARY, name);
      disk.syncDirectory();
      files.unshift(name);
    }
    this.#temporaries.length = 0;
    return {
      files,
      snapshotRecords: Math.max(0, snapshotRecords),
      records: Math.max(0, this.#sequence - firstSequence),
      nextSequence: Math.max(firstSequence, this.#sequence),
    };
  }

  /** Deletes the files written so far, after an error. */
  abandon(): void {
    for (const file of [this.#snapshot, this.#segment]) closeQuietly(file);
    for (const name of this.#temporaries) {
      try {
        this.#disk.remove(name);
      } catch {
        // Startup removes any temporary files that remain.
      }
    }
  }

  #create(name: string): DiskFile {
    const file = this.#disk.create(name);
    this.#temporaries.push(name);
    return file;
  }

  #beginSegment(sequence: number): void {
    const name = segmentName(sequence);
    this.#segment = new FramedFile(this.#create(`${name}.tmp`), this.#serverId, sequence);
    this.#segments.push(name);
  }

  #endSegment(isLast: boolean): void {
    const segment = this.#segment!;
    segment.end(segment.firstSequence, isLast);
    this.#segment = null;
  }

  /** Returns the number of records in the snapshot, or −1 if there is no snapshot. */
  #endSnapshot(sequence: number): number {
    const snapshot = this.#snapshot;
    if (snapshot === null) return -1;
    snapshot.end(sequence, true);
    this.#snapshot = null;
    return snapshot.records;
  }
}

function hasBlock(effects: Uint8Array): boolean {
  const reader = new EffectReader(effects, false);
  for (let at = 0; at >= 0 && at < effects.byteLength;) {
    at = reader.next(at, effects.byteLength);
    if (reader.kind === SET_HASHES) return true;
  }
  return false;
}
