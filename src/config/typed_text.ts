// Normalizes text that was typed or pasted by hand: typographic quotes and dashes, invisible
// characters, and the encodings of editors.

const DASHES = /[\u2010-\u2015\u2212\ufe58\ufe63]/g;
/** The full-width forms of East Asian keyboards, which are 0xfee0 above their ASCII equivalents. */
const FULL_WIDTH = /[\uff01-\uff5e]/g;
const IN_QUOTES = /^["'“”„‘’‚]\s*(.*?)\s*["'“”‘’]$/;

/**
 * Normalizes a word, number or size: converts dashes and full-width forms to ASCII, collapses
 * spaces, and removes surrounding spaces and quotes.
 */
export function normalizeWord(text: string): string {
  if (/^[\w-]*$/.test(text)) return text;
  return text
    .replace(FULL_WIDTH, (each) => String.fromCharCode(each.charCodeAt(0) - 0xfee0))
    .replace(DASHES, "-")
    .replace(/\s+/g, " ")
    .trim()
    .replace(IN_QUOTES, "$1");
}

/** Invisible characters, line breaks and U+FFFD. Joiners are allowed, as some scripts need them. */
const INVISIBLE_CHARACTER =
  /(?!\t)[\p{Cc}\u00ad\u200b\u200e\u200f\u2028-\u202e\u2060-\u2064\u2066-\u2069\ufeff\ufffd]/u;

/** Returns the code of the first invisible character in `text`, such as `U+200B`, or null. */
export function invisibleCharacter(text: string): string | null {
  const found = INVISIBLE_CHARACTER.exec(text);
  return found === null ? null : codeOf(found[0]);
}

/**
 * Returns an error if `text` has an invisible character, or null. The error is worded to follow a
 * setting's name.
 */
export function invisibleTextError(text: string): string | null {
  const hidden = invisibleCharacter(text);
  if (hidden === null) return null;
  return text.includes("\ufffd")
    ? "is not UTF-8 text, or was corrupted: type it again"
    : `contains ${hidden}, which is invisible: type it again`;
}

function codeOf(character: string): string {
  return `U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}`;
}

/** Quotes `text` for a message: truncated, on one line, and with invisible characters escaped. */
export function quoted(text: string): string {
  const shown = text.length > 100 ? `${text.slice(0, 100)}...` : text;
  return JSON.stringify(shown).replace(
    new RegExp(INVISIBLE_CHARACTER, "gu"),
    (each) => `\\u${codeOf(each).slice(2).toLowerCase()}`,
  );
}

type Encoding = "utf-8" | "utf-16le" | "utf-16be";

/** Returns the encoding and length of a file's byte order mark. The default is UTF-8. */
function encodingOf(bytes: Uint8Array): { readonly name: Encoding; readonly markBytes: number } {
  const [first, second, third] = bytes;
  if (first === 0xff && second === 0xfe) return { name: "utf-16le", markBytes: 2 };
  if (first === 0xfe && second === 0xff) return { name: "utf-16be", markBytes: 2 };
  const isMarked = first === 0xef && second === 0xbb && third === 0xbf;
  return { name: "utf-8", markBytes: isMarked ? 3 : 0 };
}

/**
 * Decodes a small file that is UTF-8, or UTF-16 with a byte order mark. Other encodings are not
 * guessed, and give an error that says what to do.
 */
export function decodeText(
  bytes: Uint8Array,
): { readonly ok: string } | { readonly error: string } {
  const { name, markBytes } = encodingOf(bytes), body = bytes.subarray(markBytes);
  let text: string;
  try {
    text = new TextDecoder(name, { fatal: true, ignoreBOM: true }).decode(body);
  } catch {
    const before = new TextDecoder(name).decode(body).split("\ufffd", 1)[0];
    const line = before.split(/\r\n|\r|\n/).length;
    const label = name === "utf-8" ? "UTF-8" : "UTF-16";
    return { error: `not ${label} text in line ${line}; save it as UTF-8` };
  }
  if (!text.includes("\0")) return { ok: text };
  return {
    error:
      "not a text file: it contains NUL, like UTF-16 without a byte order mark; save it as UTF-8",
  };
}

/** Encodes `text` with the encoding and byte order mark of the file contents `before`. */
export function encodeLike(before: Uint8Array, text: string): Uint8Array {
  const { name, markBytes } = encodingOf(before);
  if (markBytes > 0) text = `\ufeff${text}`;
  if (name === "utf-8") return new TextEncoder().encode(text);
  const body = new DataView(new ArrayBuffer(text.length * 2));
  for (let i = 0; i < text.length; i++) {
    body.setUint16(i * 2, text.charCodeAt(i), name === "utf-16le");
  }
  return new Uint8Array(body.buffer);
}
