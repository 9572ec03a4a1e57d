// The names of the proxy's entries, and the two spellings of a model's prefix in rules and DELPREFIX.

/** The longest model name in a key, after percent-encoding. */
export const MODEL_NAME_BYTES_MAX = 128;

/** The start of a key as it is stored. A tag such as `:70b` is not taken for the start of a hash. */
const STORED = /^proxy:((?:[\w.!~*'()-]|%[\dA-F]{2})*(?:%[\dA-F]?)?)(?::(?!e?\d{1,4}b$)[\da-f]*)?$/;
const TYPED_LENGTH_MAX = 4096;
const ENTRY_PREFIX = "proxy:";
const HASH_DIGITS = 64;
const COLON = 0x3a;
const IS_HASH_DIGIT: Uint8Array = Uint8Array.from(
  { length: 256 },
  (_, byte) => Number("0123456789abcdef".includes(String.fromCharCode(byte))),
);

/**
 * Returns whether the key `bytes[start, end)` has the form `proxy:<model>:<SHA-256>`. Applications
 * have keys of their own that start with `proxy:`.
 */
export function isProxyEntry(bytes: Uint8Array, start: number, end: number): boolean {
  const hashStart = end - HASH_DIGITS;
  if (hashStart <= start + ENTRY_PREFIX.length || bytes[hashStart - 1] !== COLON) return false;
  for (let i = 0; i < ENTRY_PREFIX.length; i++) {
    if (bytes[start + i] !== ENTRY_PREFIX.charCodeAt(i)) return false;
  }
  for (let at = start + ENTRY_PREFIX.length; at < hashStart - 1; at++) {
    if (bytes[at] === COLON) return false;
  }
  for (let at = hashStart; at < end; at++) {
    if (IS_HASH_DIGIT[bytes[at]] === 0) return false;
  }
  return true;
}

export function modelPrefix(model: string): string {
  return `proxy:${encodeURIComponent(model.toWellFormed()).slice(0, MODEL_NAME_BYTES_MAX)}:`;
}

/**
 * Returns the stored spelling of a prefix that names a model as clients do, such as
 * `proxy:maker/model:8b:`, or null for any other prefix. A final colon always ends the name.
 */
export function encodedPrefix(prefix: string): string | null {
  if (!prefix.startsWith("proxy:") || prefix.length > TYPED_LENGTH_MAX) return null;
  const stored = STORED.exec(prefix);
  if (stored !== null && stored[1].length <= MODEL_NAME_BYTES_MAX) return null;
  const name = prefix.slice("proxy:".length);
  return name.endsWith(":") ? modelPrefix(name.slice(0, -1)) : modelPrefix(name).slice(0, -1);
}
