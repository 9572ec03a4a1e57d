// Copying of strings and values into the reply buffer, by the fastest method for their length.
import { encodeLossless } from "../bytes/lossless_utf8.ts";
import { copyFromShared } from "../bytes/shared_copy.ts";
import { copyShort } from "../bytes/short_copy.ts";
import type { ReplyBuffer } from "./reply_buffer.ts";

/** Up to this length, a byte loop beats a view and a native copy, which cost 44 to 77 ns. */
const BYTE_LOOP_MAX = 48;
/** Up to this length, a loop over 4-byte words beats a native copy from shared memory. */
const WORD_LOOP_MAX = 768;
/**
 * The longest value that is kept in one chunk. Longer ones are split across chunks, because
 * requiring contiguous space would waste the rest of the current chunk.
 */
export const PIECE_BYTES_MAX = 65_536;
/** Strings up to this length try an ASCII fast path first. */
export const ASCII_LOOP_MAX = 256;

const CR = 13;
const LF = 10;
const SPACE = 32;
const LINE_BREAKS = /[\r\n]/g;

/** Appends `bytes[start..end)`. Up to PIECE_BYTES_MAX, the caller must have ensured the space. */
export function copyBytes(out: ReplyBuffer, bytes: Uint8Array, start: number, end: number): void {
  const length = end - start;
  if (length > BYTE_LOOP_MAX) {
    if (length > PIECE_BYTES_MAX) return out.write(bytes, start, end);
    out.bytes.set(bytes.subarray(start, end), out.position);
    out.position += length;
    return;
  }
  const target = out.bytes;
  let position = out.position;
  for (let i = start; i < end; i++) target[position++] = bytes[i];
  out.position = position;
}

/**
 * Appends `length` bytes from offset `start`, a multiple of 4. `words`, `bytes` and the optional
 * `memory` are views of the same memory. Up to PIECE_BYTES_MAX, the caller must have ensured the
 * space. Up to 3 extra bytes may be written into the chunk's padding.
 */
export function copyWords(
  out: ReplyBuffer,
  words: Int32Array,
  bytes: Uint8Array,
  start: number,
  length: number,
  memory?: DataView,
): void {
  if (length > PIECE_BYTES_MAX) return out.write(bytes, start, start + length);
  if (length > WORD_LOOP_MAX) {
    copyFromShared(bytes.subarray(start, start + length), out.bytes, out.position);
    out.position += length;
    return;
  }
  const { view, position } = out, end = position + length;
  out.position = end;
  if (memory !== undefined) return copyShort(memory, start, start + length, view, position);
  for (let i = start >> 2, at = position; at < end; i++, at += 4) {
    view.setInt32(at, words[i], true);
  }
}

/** Clamps a length from a lock-free read, which may be torn, so that it stays within the memory. */
export function clampLength(words: Int32Array, start: number, lengthBytes: number): number {
  const available = words.length * 4 - start;
  return lengthBytes > available ? Math.max(available, 0) : lengthBytes < 0 ? 0 : lengthBytes;
}

/**
 * Appends `text` if it is ASCII, which is several times as fast as encoding a short string. The
 * caller must have ensured the space.
 */
export function copyAscii(out: ReplyBuffer, text: string): boolean {
  const { bytes, position } = out, { length } = text;
  for (let i = 0; i < length; i++) {
    const code = text.charCodeAt(i);
    if (code > 127) return false;
    bytes[position + i] = code;
  }
  out.position = position + length;
  return true;
}

/**
 * Appends `text` as UTF-8, with each CR and LF replaced by a space. Ensures space for it and for
 * `extra` more bytes.
 */
export function copyLineText(out: ReplyBuffer, text: string, extra: number): void {
  const length = text.length;
  if (length <= ASCII_LOOP_MAX) {
    out.ensure(length + extra);
    const bytes = out.bytes;
    const position = out.position;
    let i = 0;
    for (; i < length; i++) {
      const code = text.charCodeAt(i);
      if (code > 127) break;
      bytes[position + i] = code === CR || code === LF ? SPACE : code;
    }
    if (i === length) {
      out.position = position + length;
      return;
    }
  }
  const encoded = encodeLossless(text.replace(LINE_BREAKS, " "));
  out.write(encoded, 0, encoded.length);
  out.ensure(extra);
}
