// A WAL segment of gigabytes that consists mostly of zeros, and therefore takes little memory.
import { Buffer } from "node:buffer";
import type { DiskFile } from "../../../src/wal/disk/disk_interface.ts";
import {
  FRAME_HEADER_BYTES,
  FRAME_RECORDS,
  writeFrameHeader,
} from "../../../src/wal/files/frame.ts";
import { encodeFileHeader, segmentName } from "../../../src/wal/files/segment.ts";
import { NIL, recordFirstWord, recordSecondWord } from "../../../src/wal/record.ts";
import { SERVER_ID } from "../engine/log_maker.ts";
import { ByteDisk } from "./byte_disk.ts";

/** Bytes, or a number of zeros. */
export type SparsePiece = Uint8Array | number;

const SEGMENT_ID = 7n;
const STEP_BYTES = 2 ** 20;

export function lengthOf(pieces: readonly SparsePiece[]): number {
  const lengths = pieces.map((piece) => typeof piece === "number" ? piece : piece.length);
  return lengths.reduce((sum, length) => sum + length, 0);
}

/** Returns a WAL record with these effects. Its header holds the low 32 bits of their length. */
export function sparseRecord(effects: readonly SparsePiece[]): Uint8Array[] {
  const length = lengthOf(effects);
  const header = Int32Array.of(recordFirstWord(length, false), recordSecondWord(length));
  const zeros = new Uint8Array(STEP_BYTES);
  const pieces = effects.flatMap((piece) => {
    if (typeof piece !== "number") return [piece];
    const count = Math.ceil(piece / STEP_BYTES);
    return Array.from({ length: count }, (_, i) => zeros.subarray(0, piece - i * STEP_BYTES));
  });
  const padding = new Uint8Array(-length & 7).fill(NIL);
  return [new Uint8Array(header.buffer), ...pieces, padding];
}

/** Concatenates the pieces, and touches only the pages that hold more than zeros. */
export function joinSparse(pieces: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(lengthOf(pieces));
  let at = 0;
  for (const piece of pieces) {
    copyChanged(piece, bytes.subarray(at));
    at += piece.length;
  }
  return bytes;
}

/** A directory with one segment, which has a frame for each record. */
export class SparseSegment extends ByteDisk {
  readonly name: string = segmentName(1);

  constructor(records: readonly (readonly SparsePiece[])[]) {
    super();
    const fields = { firstSequence: 1, segmentId: SEGMENT_ID, serverId: SERVER_ID };
    const fileHeader = encodeFileHeader({ ...fields, isSnapshot: false, flags: 0 });
    const frames = records.flatMap((effects, i) => frameOf(sparseRecord(effects), i + 1));
    this.files.set(this.name, joinSparse([fileHeader, ...frames]));
  }

  override openToRead(name: string): DiskFile {
    const file = super.openToRead(name);
    file.sizeBytes = () => this.bytesOf(name).byteLength;
    file.read = (into, at) =>
      copyChanged(this.bytesOf(name).subarray(at, at + into.byteLength), into);
    return file;
  }
}

function frameOf(record: readonly Uint8Array[], firstSequence: number): Uint8Array[] {
  const header = new Uint8Array(FRAME_HEADER_BYTES);
  const fields = { records: 1, firstSequence, syncedSequence: 0, segmentId: SEGMENT_ID };
  writeFrameHeader(header, { ...fields, kind: FRAME_RECORDS }, record);
  return [header, ...record];
}

/** Copies the parts of `from` that `into` does not hold yet. Returns the length of `from`. */
function copyChanged(from: Uint8Array, into: Uint8Array): number {
  for (let at = 0; at < from.byteLength; at += STEP_BYTES) {
    const piece = from.subarray(at, at + STEP_BYTES);
    if (Buffer.compare(piece, into.subarray(at, at + piece.length)) !== 0) into.set(piece, at);
  }
  return from.byteLength;
}
