// Skips over the parts of UTF-8 JSON text without checking their syntax. In a truncated text, the
// returned offset is at or past the end.
import { containerEnd, hasScanner, stringEnd } from "./container_end.ts";

const QUOTE = 34, COMMA = 44, BACKSLASH = 92, OPEN_OBJECT = 123, CLOSE_OBJECT = 125;
/**
 * The longest value that is skipped byte by byte. The SIMD code for longer ones needs a
 * copy and a call.
 */
const SHORT_VALUE_BYTES = 512;
/** The SIMD code is also slower if no more than this is left of the text. */
const SHORT_REST_BYTES = 128;

export function isBlank(byte: number): boolean {
  return byte <= 32 && (byte === 32 || byte === 10 || byte === 13 || byte === 9);
}

export function skipBlanks(text: Uint8Array, at: number): number {
  while (at < text.length && isBlank(text[at])) at++;
  return at;
}

/** Skips the string whose opening quote is at `at`. Returns the offset after its closing quote. */
export function skipString(text: Uint8Array, at: number, end: number = text.length): number {
  while (++at < end) {
    const byte = text[at];
    if (byte === QUOTE) break;
    if (byte === BACKSLASH) at++;
  }
  return at + 1;
}

export function skipValue(text: Uint8Array, at: number): number {
  const first = text[at], end = text.length;
  if (first === QUOTE) return skipStringValue(text, at);
  // Brackets and braces differ only in bit 5.
  if ((first | 32) !== OPEN_OBJECT) {
    while (at < end && text[at] > 32 && text[at] !== COMMA && (text[at] | 32) !== CLOSE_OBJECT) {
      at++;
    }
    return at;
  }
  const mayScan = isWorthScanning(end - at);
  let depth = 0;
  for (const shortEnd = mayScan ? at + SHORT_VALUE_BYTES : end; at < shortEnd;) {
    const byte = text[at], next = byte === QUOTE ? skipString(text, at, shortEnd) : at + 1;
    // The SIMD code also takes a long string, from its opening quote.
    if (next > shortEnd) break;
    at = next;
    if ((byte | 32) === OPEN_OBJECT) depth++;
    else if ((byte | 32) === CLOSE_OBJECT && --depth === 0) return at;
  }
  return mayScan ? containerEnd(text, at, depth) : end;
}

function skipStringValue(text: Uint8Array, at: number): number {
  if (!isWorthScanning(text.length - at)) return skipString(text, at);
  const shortEnd = at + SHORT_VALUE_BYTES;
  const next = skipString(text, at, shortEnd);
  return next <= shortEnd ? next : stringEnd(text, next - 1);
}

function isWorthScanning(leftBytes: number): boolean {
  return leftBytes > SHORT_VALUE_BYTES + SHORT_REST_BYTES && hasScanner();
}
