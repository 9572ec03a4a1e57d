// ETags: a checksum of a value that is the same in every worker and after a restart.
import { setImmediate } from "node:timers";
import { COMPARE_BYTES_MAX } from "../../limits.ts";
import { copyFromShared } from "../../bytes/shared_copy.ts";
import { asciiText } from "../../runtime/byte_text.ts";
import { zlib } from "../../runtime/zstd_contexts.ts";
import type { ValueSource } from "../../protocol/reply_buffer.ts";

/**
 * Values up to this size are hashed in one step, and compared under the lock for a conditional
 * write.
 */
export const TAGGED_AT_ONCE_BYTES_MAX = COMPARE_BYTES_MAX;

const QUOTE = 34;
/** Three words of eight hexadecimal digits, in quotation marks. */
const TAG_BYTES = 26;
const DIGITS = Uint8Array.from("0123456789abcdef", (digit) => digit.charCodeAt(0));
/** The buffer in which a tag is built, which takes half the time of joining twelve strings. */
const tagBytes = new Uint8Array(TAG_BYTES).fill(QUOTE);

let isAscii = false;

/** Whether the bytes of the last call of `entityTag()` were ASCII. */
export function taggedAscii(): boolean {
  return isAscii;
}

/**
 * Returns the quoted ETag of `bytes[start..end)`: the length, and two 32-bit multiplicative hashes
 * mixed as in cyrb53 (bryc). It distinguishes versions of a value, and is not cryptographic.
 */
export function entityTag(bytes: Uint8Array, start = 0, end = bytes.length): string {
  let h1 = 0xdeadbeef, h2 = 0x41c6ce57, all = 0;
  for (let i = start; i < end; i++) {
    const byte = bytes[i];
    all |= byte;
    h1 = Math.imul(h1 ^ byte, 0x9e3779b1);
    h2 = Math.imul(h2 ^ byte, 0x5f356495);
  }
  isAscii = all < 128;
  h1 = Math.imul(h1 ^ (h1 >>> 16), 0x85ebca6b) ^ Math.imul(h2 ^ (h2 >>> 13), 0xc2b2ae35);
  h2 = Math.imul(h2 ^ (h2 >>> 16), 0x85ebca6b) ^ Math.imul(h1 ^ (h1 >>> 13), 0xc2b2ae35);
  putHex(1, h1);
  putHex(9, h2);
  putHex(17, end - start);
  return asciiText(tagBytes, 0, TAG_BYTES);
}

function putHex(at: number, word: number): void {
  for (let shift = 28; shift >= 0; shift -= 4) tagBytes[at++] = DIGITS[(word >>> shift) & 15];
}

/**
 * Whether `If-Match` or `If-None-Match` has the tag or `*`. Weak tags match only with
 * `allowsWeak`.
 */
export function tagListHas(header: string, tag: string, allowsWeak: boolean): boolean {
  if (header.trim() === "*") return true;
  for (const each of header.split(",")) {
    const listed = each.trim();
    if (listed === tag || (allowsWeak && listed === `W/${tag}`)) return true;
  }
  return false;
}

/** Each piece of this size contributes one checksum to a long value's tag. */
const PIECE_BYTES = 65_536;
/** The number of bytes that are hashed before other clients get a turn. */
const BYTES_PER_TURN = 1_048_576;

/**
 * The incremental ETag of a value above TAGGED_AT_ONCE_BYTES_MAX. It mixes the CRC-32 of each 64
 * KiB, which the runtime computes at memory speed. It does not depend on how the input is divided.
 */
export class LongTag {
  #crcs: number[] = [];
  #crc = 0;
  #lengthBytes = 0;

  /** The bytes must not be in shared memory. */
  add(bytes: Uint8Array): void {
    const { crc32 } = zlib();
    for (let at = 0; at < bytes.length;) {
      const room = PIECE_BYTES - this.#lengthBytes % PIECE_BYTES;
      const part = bytes.subarray(at, at + room);
      this.#crc = crc32(part, this.#crc);
      at += part.length;
      this.#lengthBytes += part.length;
      if (this.#lengthBytes % PIECE_BYTES === 0) this.#endPiece();
    }
  }

  /** Returns the tag. Nothing may be added afterwards. */
  end(): string {
    if (this.#lengthBytes % PIECE_BYTES !== 0) this.#endPiece();
    const words = new Uint8Array(Uint32Array.from(this.#crcs).buffer);
    entityTag(words);
    putHex(17, this.#lengthBytes);
    return asciiText(tagBytes, 0, TAG_BYTES);
  }

  #endPiece(): void {
    this.#crcs.push(this.#crc);
    this.#crc = 0;
  }
}

/** Returns the ETag of a value of any length. */
export function tagOf(bytes: Uint8Array): string {
  if (bytes.length <= TAGGED_AT_ONCE_BYTES_MAX) return entityTag(bytes);
  const tag = new LongTag();
  tag.add(bytes);
  return tag.end();
}

/** Returns the ETag of a value in blocks, and serves other clients meanwhile. */
export async function longTagOf(source: ValueSource): Promise<string> {
  // One buffer is reused, because separate copies would accumulate until the next garbage
  // collection.
  const tag = new LongTag(), copy = new Uint8Array(Math.min(source.lengthBytes, PIECE_BYTES));
  for (let at = 0, turnAt = BYTES_PER_TURN; at < source.lengthBytes;) {
    const piece = source.piece(at, PIECE_BYTES);
    copyFromShared(piece, copy, 0);
    tag.add(copy.subarray(0, piece.length));
    at += piece.length;
    if (at < turnAt) continue;
    turnAt += BYTES_PER_TURN;
    // Use an immediate, because a timer of 0 ms takes at least 1 ms.
    await new Promise((resolve) => setImmediate(resolve));
  }
  return tag.end();
}
