// A sequential reader for the frames of a file. It uses a bounded buffer, and verifies each
// checksum.
import { WORD_PADDING_BYTES } from "../../limits.ts";
import type { DiskFile } from "../disk/disk_interface.ts";
import { unwrappedBytes } from "../wrapped_lengths.ts";
import { FRAME_HEADER_BYTES, type FrameHeader, isFrameValid, readFrameHeader } from "./frame.ts";
import { FILE_HEADER_BYTES } from "./segment.ts";

const WINDOW_BYTES = 4 * 1024 * 1024;

export class FrameReader {
  /** The frame that `next()` read. Its payload is `bytes[payloadStart..payloadEnd)`. */
  header!: FrameHeader;
  payloadStart = 0;
  payloadEnd = 0;
  bytes: Uint8Array<ArrayBuffer>;
  view: DataView<ArrayBuffer>;
  /**
   * The file offset of the last frame read. If `next()` has failed, the offset at which it expected
   * a frame.
   */
  offset = FILE_HEADER_BYTES;
  /** The file offset of the next frame. */
  nextOffset = FILE_HEADER_BYTES;
  readonly sizeBytes: number;

  readonly #file: DiskFile;
  readonly #segmentId: bigint;
  readonly #headerBytes = new Uint8Array(FRAME_HEADER_BYTES);
  readonly #headerView = new DataView(this.#headerBytes.buffer);
  #windowAt = 0;
  #windowBytes = 0;

  /** `windowBytes` is the size of each read. */
  constructor(file: DiskFile, segmentId: bigint, windowBytes = WINDOW_BYTES) {
    this.#file = file;
    this.#segmentId = segmentId;
    this.sizeBytes = file.sizeBytes();
    // The buffer is no larger than the file, because a directory may hold many short segments.
    this.bytes = new Uint8Array(Math.min(windowBytes, this.sizeBytes) + WORD_PADDING_BYTES);
    this.view = new DataView(this.bytes.buffer);
  }

  /**
   * Reads the next frame. Returns false at the end of the file, at a torn write, or at corruption.
   */
  next(): boolean {
    const at = this.offset = this.nextOffset;
    if (!this.#load(at, FRAME_HEADER_BYTES)) return false;
    const header = readFrameHeader(this.view, at - this.#windowAt);
    if (header === null || header.segmentId !== this.#segmentId) return false;
    if (this.#readFrame(at, header)) return true;
    if (header.records !== 1 || header.firstSequence === 0) return false;
    const bytesLeft = this.sizeBytes - at - FRAME_HEADER_BYTES;
    const payloadBytes = unwrappedBytes(header.payloadBytes, bytesLeft);
    return payloadBytes > header.payloadBytes && this.#readFrame(at, { ...header, payloadBytes });
  }

  /** Makes the frame at `at` the current one. Returns false if it is incomplete or corrupt. */
  #readFrame(at: number, header: FrameHeader): boolean {
    const bytes = FRAME_HEADER_BYTES + header.payloadBytes;
    if (at + bytes > this.sizeBytes || !this.#load(at, bytes)) return false;
    const start = at - this.#windowAt;
    if (!isFrameValid(this.bytes, start, header)) return false;
    this.header = header;
    this.payloadStart = start + FRAME_HEADER_BYTES;
    this.payloadEnd = start + bytes;
    this.nextOffset = at + bytes;
    return true;
  }

  /**
   * Reads only the next frame's header, without verifying the checksum. Returns null if it cannot
   * be a frame of this file.
   */
  peek(): FrameHeader | null {
    const at = this.nextOffset;
    if (this.#file.read(this.#headerBytes, at) < FRAME_HEADER_BYTES) return null;
    const header = readFrameHeader(this.#headerView, 0);
    if (header === null || header.segmentId !== this.#segmentId) return null;
    return at + FRAME_HEADER_BYTES + header.payloadBytes > this.sizeBytes ? null : header;
  }

  /** Skips the frame that `peek()` returned. */
  skip(header: FrameHeader): void {
    this.nextOffset += FRAME_HEADER_BYTES + header.payloadBytes;
  }

  /**
   * Returns the highest synced sequence in any valid frame after `offset`, or 0 if there is none.
   */
  syncedSequenceBeyond(offset: number): number {
    let highest = 0;
    for (let at = offset + 8; at + FRAME_HEADER_BYTES <= this.sizeBytes;) {
      if (!this.#load(at, FRAME_HEADER_BYTES)) break;
      const found = this.#findMagic(at);
      if (found < 0) {
        at = Math.floor((this.#windowAt + this.#windowBytes - FRAME_HEADER_BYTES + 8) / 8) * 8;
        if (at <= this.#windowAt) break;
        continue;
      }
      this.nextOffset = found;
      if (this.next()) {
        highest = Math.max(highest, this.header.syncedSequence);
        at = this.nextOffset;
      } else at = found + 8;
    }
    return highest;
  }

  /**
   * Searches the window from `at` for a plausible frame header, in steps of 8 bytes. Returns its
   * offset, or −1.
   */
  #findMagic(at: number): number {
    const words = this.view;
    const end = this.#windowBytes - FRAME_HEADER_BYTES;
    for (let from = at - this.#windowAt; from <= end; from += 8) {
      if (words.getInt32(from, true) !== 0 && readFrameHeader(words, from) !== null) {
        return this.#windowAt + from;
      }
    }
    return -1;
  }

  /**
   * Ensures that the window holds `count` bytes from offset `at`. Returns false if the file is too
   * short.
   */
  #load(at: number, count: number): boolean {
    if (at >= this.#windowAt && at + count <= this.#windowAt + this.#windowBytes) return true;
    if (at + count > this.sizeBytes) return false;
    if (this.bytes.byteLength < count + WORD_PADDING_BYTES) {
      this.bytes = new Uint8Array(count + WORD_PADDING_BYTES);
      this.view = new DataView(this.bytes.buffer);
    }
    const wanted = Math.min(this.bytes.byteLength - WORD_PADDING_BYTES, this.sizeBytes - at);
    this.#windowBytes = this.#file.read(this.bytes.subarray(0, wanted), at);
    this.#windowAt = at;
    return this.#windowBytes >= count;
  }
}

/** Whether only zeros follow, as in the unwritten part of a prefilled segment. */
export function isEmptyFrom(file: DiskFile, offset: number, sizeBytes: number): boolean {
  const piece = new Uint8Array(Math.min(1024 * 1024, sizeBytes - offset));
  for (let at = offset; at < sizeBytes;) {
    const count = file.read(piece, at);
    if (count <= 0) return true;
    for (let i = 0; i < count; i++) if (piece[i] !== 0) return false;
    at += count;
  }
  return true;
}
