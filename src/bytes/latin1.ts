// Latin-1 decoding, which turns bytes into a string that can be compared or used as a map key.

/** The number of bytes converted per call. More arguments might overflow the stack. */
const CALL_BYTES_MAX = 1024;

/** Returns one character, from 0 to 255, per byte. */
export function latin1(bytes: Uint8Array): string {
  if (bytes.length <= CALL_BYTES_MAX) return String.fromCharCode.apply(null, bytes as never);
  let text = "";
  for (let at = 0; at < bytes.length; at += CALL_BYTES_MAX) {
    text += String.fromCharCode.apply(null, bytes.subarray(at, at + CALL_BYTES_MAX) as never);
  }
  return text;
}
