// Reads a temporary snapshot as the messages of a copy, in chunks however large a value is.
import { crc32 } from "node:zlib";
import type { DiskFile } from "../../wal/disk/disk_interface.ts";
import {
  FRAME_HEADER_BYTES,
  FRAME_SNAPSHOT_END,
  frameCrc,
  readFrameHeader,
} from "../../wal/files/frame.ts";
import { FILE_HEADER_BYTES } from "../../wal/files/segment.ts";
import { paddedTo8, RECORD_HEADER_BYTES, recordBytes } from "../../wal/record.ts";
import { COPY_EFFECTS, messageHeader } from "./copy_format.ts";

const CHUNK_BYTES = 1_048_576;
const CORRUPT = "the temporary snapshot file is corrupt";

/** A part of a message. No other message may be sent until `isLast`. */
export interface MessageChunk {
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

/** Each frame of a snapshot has one record. If one is corrupt, this throws before its last chunk. */
export function* readScan(file: DiskFile): Generator<MessageChunk, void> {
  let offset = FILE_HEADER_BYTES;
  const read = (count: number): Uint8Array => {
    const bytes = new Uint8Array(count);
    if (file.read(bytes, offset) < count) throw new Error(CORRUPT);
    offset += count;
    return bytes;
  };
  for (;;) {
    const head = read(FRAME_HEADER_BYTES);
    const frame = readFrameHeader(new DataView(head.buffer), 0);
    if (frame === null) throw new Error(CORRUPT);
    let crc = frameCrc(head, 0, head.length);
    if (frame.kind === FRAME_SNAPSHOT_END && crc === frame.crc) return;
    const recordHead = read(RECORD_HEADER_BYTES);
    const view = new DataView(recordHead.buffer);
    const length = recordBytes(view.getInt32(0, true), view.getInt32(4, true));
    if (length <= 0 || paddedTo8(RECORD_HEADER_BYTES + length) !== frame.payloadBytes) {
      throw new Error(CORRUPT);
    }
    crc = crc32(recordHead, crc);
    yield { bytes: messageHeader(COPY_EFFECTS, length), isLast: false };
    for (let left = length; left > 0; left -= CHUNK_BYTES) {
      const chunk = read(Math.min(paddedTo8(left), CHUNK_BYTES));
      const isLast = left <= CHUNK_BYTES;
      crc = crc32(chunk, crc);
      if (isLast && crc !== frame.crc) throw new Error(CORRUPT);
      yield { bytes: chunk.subarray(0, left), isLast };
    }
  }
}
