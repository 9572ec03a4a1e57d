// The prefix of a model's keys in the proxy, and its two spellings in rules and DELPREFIX.

/** The longest model name in a key, after percent-encoding. */
export const MODEL_NAME_BYTES_MAX = 128;

/** The start of a key as it is stored. A tag such as `:70b` is not taken for the start of a hash. */
const STORED = /^proxy:((?:[\w.!~*'()-]|%[\dA-F]{2})*(?:%[\dA-F]?)?)(?::(?!e?\d{1,4}b$)[\da-f]*)?$/;
const TYPED_LENGTH_MAX = 4096;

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
