// A scan of one segment or snapshot, which counts its intact records.
//
// Recovery (recovery.ts) decides which data is valid. This only reports what a file contains, up to
// its first error, so it also reads files that recovery would reject or ignore.
import type { DiskFile } from "../disk/disk_interface.ts";
import { FRAME_CLOSED, FRAME_HEADER_BYTES, FRAME_RECORDS, FRAME_SNAPSHOT_END } from "./frame.ts";
import { FrameReader, isEmptyFrom } from "./frame_reader.ts";
import { EffectReader } from "../encoding/effect_reader.ts";
import { paddedTo8, recordBytes } from "../record.ts";
import { unwrappedBytes } from "../wrapped_lengths.ts";
import { decodeFileHeader, FILE_HEADER_BYTES, type FileHeader } from "./segment.ts";
import { isNewerFormat } from "./newer_format.ts";

/** Called for each intact record, whose effects are `bytes[start..end)`. */
export type RecordVisitor = (bytes: Uint8Array, start: number, end: number) => void;

/**
 * How a file ends: with an end marker, with a complete frame, with prefilled zeros, or with an
 * error.
 */
type FileEnd = "marked" | "open" | "filled" | "broken";

export interface FileScan {
  /** The file's header, or null if it is invalid or from another version. `problem` says why. */
  readonly header: FileHeader | null;
  readonly sizeBytes: number;
  readonly frames: number;
  readonly records: number;
  readonly effects: number;
  /** The end of the intact data. */
  readonly endOffset: number;
  readonly end: FileEnd;
  /** The reason if `end` is "broken", otherwise empty. */
  readonly problem: string;
  /**
   * Whether the problem is a version, frame or effect that only a newer mayfly knows, rather than
   * corruption.
   */
  readonly isNewer: boolean;
}

/** Scans the file from its start. `progress` is called with the size of each frame. */
export function scanFile(
  file: DiskFile,
  visit: RecordVisitor,
  progress: (bytes: number) => void = () => {},
): FileScan {
  const sizeBytes = file.sizeBytes(), headerBytes = new Uint8Array(FILE_HEADER_BYTES);
  const decoded = decodeFileHeader(headerBytes.subarray(0, file.read(headerBytes, 0)));
  if ("error" in decoded) {
    return {
      header: null,
      sizeBytes,
      frames: 0,
      records: 0,
      effects: 0,
      endOffset: 0,
      end: "broken",
      problem: decoded.error,
      isNewer: isNewerFormat(decoded.error),
    };
  }
  return new Scan(file, decoded.ok, visit, progress).run();
}

class Scan {
  readonly #file: DiskFile;
  readonly #header: FileHeader;
  readonly #visit: RecordVisitor;
  readonly #progress: (bytes: number) => void;
  #frames = 0;
  #records = 0;
  #effects = 0;
  #problem = "";
  #problemOffset = 0;

  constructor(
    file: DiskFile,
    header: FileHeader,
    visit: RecordVisitor,
    progress: (bytes: number) => void,
  ) {
    this.#file = file;
    this.#header = header;
    this.#visit = visit;
    this.#progress = progress;
  }

  run(): FileScan {
    const frames = new FrameReader(this.#file, this.#header.segmentId);
    while (frames.next()) {
      if (!this.#isInOrder(frames)) return this.#result(frames.offset, "broken", frames.sizeBytes);
      if (frames.header.kind !== FRAME_RECORDS) {
        this.#frames++;
        return this.#result(frames.nextOffset, "marked", frames.sizeBytes);
      }
      if (!this.#visitFrame(frames)) {
        return this.#result(this.#problemOffset, "broken", frames.sizeBytes);
      }
      this.#frames++;
      this.#progress(frames.nextOffset - frames.offset);
    }
    const { offset, sizeBytes } = frames;
    if (offset >= sizeBytes) {
      if (!this.#header.isSnapshot) return this.#result(offset, "open", sizeBytes);
      this.#problem = "the end marker is missing";
    } else if (!this.#header.isSnapshot && isEmptyFrom(this.#file, offset, sizeBytes)) {
      return this.#result(offset, "filled", sizeBytes);
    } else this.#problem = "a frame is incomplete or corrupt";
    return this.#result(offset, "broken", sizeBytes);
  }

  /** Checks the frame's kind and sequence number, and sets `#problem` if they are unexpected. */
  #isInOrder({ header }: FrameReader): boolean {
    const { isSnapshot, firstSequence } = this.#header;
    const endKind = isSnapshot ? FRAME_SNAPSHOT_END : FRAME_CLOSED;
    if (header.kind !== FRAME_RECORDS && header.kind !== endKind) {
      this.#problem = `a frame of unknown kind ${header.kind}`;
    } else if (!isSnapshot && header.firstSequence !== firstSequence + this.#records) {
      this.#problem = `found sequence ${header.firstSequence}, expected ${
        firstSequence + this.#records
      }`;
    } else if (isSnapshot && header.kind === endKind && header.firstSequence !== this.#records) {
      this.#problem = `${this.#records} records, but its end marker says ${header.firstSequence}`;
    }
    return this.#problem === "";
  }

  /** Validates all records of the frame, and only then visits them. */
  #visitFrame(frames: FrameReader): boolean {
    const { bytes, view, payloadStart, payloadEnd, header } = frames;
    const reader = new EffectReader(bytes), starts: number[] = [], ends: number[] = [];
    let effects = 0;
    for (let at = payloadStart; at < payloadEnd;) {
      const length = recordBytes(view.getInt32(at, true), view.getInt32(at + 4, true));
      const end = at + 8 + unwrappedBytes(length, payloadEnd - at - 8);
      this.#problemOffset = frames.offset + FRAME_HEADER_BYTES + at - payloadStart;
      if (length < 0 || end > payloadEnd) {
        this.#problem = "invalid record header";
        return false;
      }
      for (let effectAt = at + 8; effectAt < end; effects++) {
        effectAt = reader.next(effectAt, end);
        if (effectAt < 0) {
          this.#problem = reader.error;
          return false;
        }
      }
      starts.push(at + 8);
      ends.push(end);
      at = payloadStart + paddedTo8(end - payloadStart);
    }
    this.#problemOffset = frames.offset;
    if (starts.length !== header.records) {
      this.#problem = `${starts.length} records, but the frame header says ${header.records}`;
      return false;
    }
    for (let i = 0; i < starts.length; i++) this.#visit(bytes, starts[i], ends[i]);
    this.#records += starts.length;
    this.#effects += effects;
    return true;
  }

  #result(endOffset: number, end: FileEnd, sizeBytes: number): FileScan {
    return {
      header: this.#header,
      sizeBytes,
      frames: this.#frames,
      records: this.#records,
      effects: this.#effects,
      endOffset,
      end,
      problem: this.#problem,
      isNewer: isNewerFormat(this.#problem),
    };
  }
}
