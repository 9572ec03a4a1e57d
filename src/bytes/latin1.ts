// Latin-1 decoding, which turns bytes into a string that can be compared or used as a map key.
import { Buffer } from "node:buffer";
import { asciiText } from "../runtime/byte_text.ts";
import { pooledBytes } from "./pooled_arrays.ts";

/** Up to this length, passing the bytes as arguments saves creating a Buffer. */
const CALL_BYTES_MAX = 128;
const SHORT_BYTES_MAX = 256;
/** Up to this length, appending characters is faster than a native call. */
const FLAT_CHARACTERS_MAX = 8;

/** Returns one character, from 0 to 255, per byte. */
export function latin1(bytes: Uint8Array): string {
  if (bytes.length <= FLAT_CHARACTERS_MAX) return flatText(bytes, 0, bytes.length);
  if (bytes.length <= CALL_BYTES_MAX) return String.fromCharCode.apply(null, bytes as never);
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}

/**
 * Decodes `bytes[start..end)` if it is short ASCII text, and otherwise returns null. For such text,
 * this is faster than a `TextDecoder`.
 */
export function shortAscii(bytes: Uint8Array, start: number, end: number): string | null {
  if (end - start > SHORT_BYTES_MAX) return null;
  for (let at = start; at < end; at++) if (bytes[at] > 127) return null;
  if (end - start > FLAT_CHARACTERS_MAX) return asciiText(bytes, start, end);
  return flatText(bytes, start, end);
}

function flatText(bytes: Uint8Array, start: number, end: number): string {
  let text = "";
  for (let at = start; at < end; at++) text += String.fromCharCode(bytes[at]);
  return text;
}

/** Encodes a short-lived text that has no character above 255. Faster than `TextEncoder`. */
export function latin1Bytes(text: string): Uint8Array {
  const bytes = pooledBytes(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}
