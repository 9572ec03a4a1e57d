// Encoding of arbitrary bytes as a JSON value.

export const ENCODED_NAME_PREFIX = "base64:";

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
    return isName ? encodedName(bytes) : `{"base64":"${bytes.toBase64()}"}`;
  }
  return JSON.stringify(text);
}

/** Returns the form of a member name that cannot be written as it is. */
export function encodedName(bytes: Uint8Array): string {
  return `"${ENCODED_NAME_PREFIX}${bytes.toBase64()}"`;
}
