// Copying and comparison of values that are stored in several pieces of shared memory.
import { Buffer } from "node:buffer";
import { copyIn, copyOut } from "./shared_copy.ts";
import { VECTORED_IO_BUFFERS_MAX } from "../limits.ts";

/** Up to this length, a loop compares faster than a native call. */
const BYTE_LOOP_MAX = 128;

export interface PiecewiseBytes {
  /**
   * Returns up to `bytesMax` contiguous bytes at `offset`. Never empty for an offset in the value.
   */
  piece(offset: number, bytesMax: number): Uint8Array;
  /** Locates the pieces without allocating a view for each. */
  readonly locator?: PieceLocator;
}

export interface PieceLocator {
  /** The piece that `seek()` found last is at offset `start` of `memory`. */
  readonly memory: Uint8Array;
  readonly start: number;
  /** Locates the piece that `piece()` would return, and returns its length. */
  seek(offset: number, bytesMax: number): number;
}

/** The locator of a value that has none of its own. */
class ViewLocator implements PieceLocator {
  memory!: Uint8Array;
  readonly start = 0;

  constructor(readonly value: PiecewiseBytes) {}

  seek(offset: number, bytesMax: number): number {
    this.memory = this.value.piece(offset, bytesMax);
    return this.memory.length;
  }
}

export function locatorOf(value: PiecewiseBytes): PieceLocator {
  return value.locator ?? new ViewLocator(value);
}

/** Returns the byte at `offset`, which must be within the value. */
export function byteAt(value: PieceLocator, offset: number): number {
  // Only a torn read finds nothing.
  return value.seek(offset, 1) > 0 ? value.memory[value.start] : 0;
}

export function setByte(value: PieceLocator, offset: number, byte: number): void {
  if (value.seek(offset, 1) > 0) value.memory[value.start] = byte;
}

/** A value in one contiguous array. */
export class FlatBytes implements PiecewiseBytes {
  constructor(readonly bytes: Uint8Array) {}

  get lengthBytes(): number {
    return this.bytes.length;
  }

  piece(offset: number, bytesMax: number): Uint8Array {
    return this.bytes.subarray(offset, offset + bytesMax);
  }
}

/** Copies up to `bytesMax` bytes of the piece at `offset` into `to` at `at`. Returns the count. */
export function copyPiece(
  from: PiecewiseBytes,
  offset: number,
  bytesMax: number,
  to: Uint8Array,
  at: number,
): number {
  const locator = locatorOf(from), count = locator.seek(offset, bytesMax);
  copyOut(locator.memory, locator.start, count, to, at);
  return count;
}

/** Writes `bytes[start..end)` into the value at `offset`. */
export function fillPieces(
  to: PiecewiseBytes,
  offset: number,
  bytes: Uint8Array,
  start = 0,
  end: number = bytes.length,
): void {
  const locator = locatorOf(to);
  for (let at = start; at < end;) {
    const count = locator.seek(offset + at - start, end - at);
    copyIn(bytes, at, count, locator.memory, locator.start);
    at += count;
  }
}

/** Returns a contiguous copy of `count` bytes from `offset` on. */
export function joinPieces(
  from: PiecewiseBytes,
  offset: number,
  count: number,
): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(count);
  readPieces(from, offset, count, bytes);
  return bytes;
}

/** Copies `count` bytes from `offset` on to the start of `to`. */
export function readPieces(
  from: PiecewiseBytes,
  offset: number,
  count: number,
  to: Uint8Array,
): void {
  for (let at = 0; at < count;) at += copyPiece(from, offset + at, count - at, to, at);
}

/** Copies the first `count` bytes to the start of another value. */
export function copyPieces(from: PiecewiseBytes, to: PiecewiseBytes, count: number): void {
  const locator = locatorOf(from);
  for (let at = 0; at < count;) {
    const pieceBytes = locator.seek(at, count - at);
    fillPieces(to, at, locator.memory, locator.start, locator.start + pieceBytes);
    at += pieceBytes;
  }
}

/** Zeroes the bytes `[offset, end)`. */
export function clearPieces(of: PiecewiseBytes, offset: number, end: number): void {
  for (const piece of piecesOf(of, offset, end)) piece.fill(0);
}

/** Whether the value starts with `bytes`. */
export function startsWith(from: PiecewiseBytes, bytes: Uint8Array): boolean {
  for (let at = 0; at < bytes.length;) {
    const piece = from.piece(at, bytes.length - at);
    if (!isPrefix(piece, bytes.subarray(at, at + piece.length))) return false;
    at += piece.length;
  }
  return true;
}

/** Compares the first `count` bytes of two values. The result is negative if `a` sorts first. */
export function comparePieces(a: PiecewiseBytes, b: PiecewiseBytes, count: number): number {
  for (let at = 0; at < count;) {
    const first = a.piece(at, count - at), second = b.piece(at, first.length);
    if (!isPrefix(second, first)) {
      const i = second.findIndex((byte, i) => byte !== first[i]);
      return first[i] - second[i];
    }
    at += second.length;
  }
  return 0;
}

/** Whether the first `a.length` bytes of `b` equal `a`. */
export function isPrefix(a: Uint8Array, b: Uint8Array): boolean {
  const count = a.length;
  if (count > BYTE_LOOP_MAX) {
    return Buffer.compare(a, b.length > count ? b.subarray(0, count) : b) === 0;
  }
  for (let i = 0; i < count; i++) if (a[i] !== b[i]) return false;
  return true;
}

/** Returns views of the pieces that make up `[offset, end)`. */
export function piecesOf(from: PiecewiseBytes, offset: number, end: number): Uint8Array[] {
  const pieces: Uint8Array[] = [];
  for (let at = offset; at < end;) {
    const piece = from.piece(at, end - at);
    pieces.push(piece);
    at += piece.length;
  }
  return pieces;
}

/**
 * Appends the pieces of `[offset, end)` to an I/O vector until it is full. Returns the offset
 * reached.
 */
export function gatherPieces(
  from: PiecewiseBytes,
  offset: number,
  end: number,
  vector: Uint8Array[],
): number {
  while (offset < end && vector.length < VECTORED_IO_BUFFERS_MAX) {
    const piece = from.piece(offset, end - offset);
    vector.push(piece);
    offset += piece.length;
  }
  return offset;
}

/** Concatenates the parts. */
export function joinBytes(parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const whole = new Uint8Array(totalBytes(parts));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.byteLength;
  }
  return whole;
}

export function totalBytes(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, part) => sum + part.length, 0);
}

/** Orders byte strings as `memcmp()` does, a prefix first. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) if (a[i] !== b[i]) return a[i] - b[i];
  return a.length - b.length;
}
