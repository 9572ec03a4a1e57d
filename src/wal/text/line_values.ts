// Conversion of byte strings and integers for JSON lines. Bytes are written as text or as base64.
import { isUtf8 } from "node:buffer";

/**
 * Long values are written in pieces, because their text could exceed the maximum string length. The
 * size is divisible by 3, for base64.
 */
const PIECE_BYTES = 3 * 262_144;
// Reused, because creating one costs more than converting a short text.
const strictDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const encoder = new TextEncoder();

/** The size limits for the effect in one line. */
export interface LineLimits {
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
  /** The limit for a field name, member or row name. */
  readonly elementNameBytesMax: number;
}

/** Writes bytes as a JSON value. `write` may be called several times. */
export function writeBytes(bytes: Uint8Array, write: (text: string) => void): void {
  if (bytes.length > PIECE_BYTES) return writeLong(bytes, write);
  let text: string;
  try {
    text = strictDecoder.decode(bytes);
  } catch {
    return write(`{"base64":"${bytes.toBase64()}"}`);
  }
  write(JSON.stringify(text));
}

function writeLong(bytes: Uint8Array, write: (text: string) => void): void {
  const isText = isUtf8(bytes), decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  write(isText ? '"' : '{"base64":"');
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
    const piece = bytes.subarray(at, at + PIECE_BYTES);
    if (!isText) write(piece.toBase64());
    else write(JSON.stringify(decoder.decode(piece, { stream: true })).slice(1, -1));
  }
  write(isText ? '"' : '"}');
}

/** Returns the value if it is an integer from `min` to `max`, otherwise null. */
export function integerInRange(value: unknown, min: number, max: number): number | null {
  return Number.isSafeInteger(value) && value as number >= min && value as number <= max
    ? value as number
    : null;
}

/**
 * Returns the bytes that a JSON value encodes, or null if it is neither text nor {"base64":"..."}.
 */
export function bytesOf(value: unknown): Uint8Array | null {
  if (typeof value === "string") {
    // A lone surrogate has no UTF-8 form, and the encoder would silently replace it.
    return value.isWellFormed() ? encoder.encode(value) : null;
  }
  if (typeof value !== "object" || value === null) return null;
  const { base64 } = value as { base64?: unknown };
  if (typeof base64 !== "string" || Object.keys(value).length !== 1) return null;
  try {
    return Uint8Array.fromBase64(base64, { lastChunkHandling: "strict" });
  } catch {
    return null;
  }
}
