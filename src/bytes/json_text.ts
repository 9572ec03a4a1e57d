// Encoding of arbitrary bytes as a JSON value.

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Returns a JSON string if the bytes are valid UTF-8, otherwise `{"base64": "..."}`. A member name
 * must be a string, so it becomes `"base64:..."` instead.
 */
export function quotedBytes(bytes: Uint8Array, isName: boolean): string {
  let text: string;
  try {
    text = decoder.decode(bytes);
  } catch {
    const base64 = bytes.toBase64();
    return isName ? `"base64:${base64}"` : `{"base64":"${base64}"}`;
  }
  return JSON.stringify(text);
}
