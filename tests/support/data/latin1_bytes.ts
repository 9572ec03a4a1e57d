// Latin-1 encoding for tests that send megabytes.

/** Up to this length a loop is faster than a call of the encoder. */
const LOOP_CHARS_MAX = 64;
const encoder = new TextEncoder();

/**
 * Returns a byte for each character, followed by `paddingBytes` zeros. For long ASCII texts it is
 * over ten times as fast as `Buffer.from()`.
 */
export function latin1Bytes(text: string, paddingBytes = 0): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(text.length + paddingBytes);
  if (text.length > LOOP_CHARS_MAX) {
    const { read, written } = encoder.encodeInto(text, bytes);
    if (read === text.length && written === read) return bytes;
  }
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes.fill(0, text.length);
}
