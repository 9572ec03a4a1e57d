// Text that people typed or saved, as they meant it: blanks, quotes and dashes of word processors, and the
// encodings of editors; it knows no setting and reads no file.

const DASHES = /[\u2010-\u2015\u2212\ufe58\ufe63]/g;
/** Letters, digits and signs as East Asian keyboards write them, 0xfee0 above their ASCII. */
const FULL_WIDTH = /[\uff01-\uff5e]/g;
const IN_QUOTES = /^["'“”„‘’‚]\s*(.*?)\s*["'“”‘’]$/;

/**
 * A text in which blanks around it, quotes and the kind of a dash mean nothing, as a word, a number or a size: with
 * plain dashes, single plain blanks and no quotes.
 */
export function plainWord(text: string): string {
  return text
    .replace(FULL_WIDTH, (each) => String.fromCharCode(each.charCodeAt(0) - 0xfee0))
    .replace(DASHES, "-")
    .replace(/\s+/g, " ")
    .trim()
    .replace(IN_QUOTES, "$1");
}

/** What no screen shows, line ends included, and the sign for bytes that were lost. Joiners are part of written words. */
const HIDDEN =
  /(?!\t)[\p{Cc}\u00ad\u200b\u200e\u200f\u2028-\u202e\u2060-\u2064\u2066-\u2069\ufeff\ufffd]/u;

/** The code of the first character of `text` that nobody sees or means, such as `U+200B`; null if there is none. */
export function hiddenCharacter(text: string): string | null {
  const found = HIDDEN.exec(text);
  return found === null ? null : codeOf(found[0]);
}

/** Why such a text is refused, going on from its name; null if it holds no such character. */
export function hiddenTrouble(text: string): string | null {
  const hidden = hiddenCharacter(text);
  if (hidden === null) return null;
  return text.includes("\ufffd")
    ? "is not UTF-8 text, or was corrupted: type it again"
    : `contains ${hidden}, which is invisible: type it again`;
}

function codeOf(character: string): string {
  return `U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}`;
}

/** For messages: bounded and on one line, whatever was typed, with codes for what no screen shows. */
export function quoted(text: string): string {
  const shown = text.length > 100 ? `${text.slice(0, 100)}...` : text;
  return JSON.stringify(shown).replace(
    new RegExp(HIDDEN, "gu"),
    (each) => `\\u${codeOf(each).slice(2).toLowerCase()}`,
  );
}

type Encoding = "utf-8" | "utf-16le" | "utf-16be";

/** The encoding that a file's mark names, and the mark's length; without one it is UTF-8. */
function encodingOf(bytes: Uint8Array): { readonly name: Encoding; readonly markBytes: number } {
  const [first, second, third] = bytes;
  if (first === 0xff && second === 0xfe) return { name: "utf-16le", markBytes: 2 };
  if (first === 0xfe && second === 0xff) return { name: "utf-16be", markBytes: 2 };
  const isMarked = first === 0xef && second === 0xbb && third === 0xbf;
  return { name: "utf-8", markBytes: isMarked ? 3 : 0 };
}

/**
 * A small file's text without its byte-order mark: UTF-8, or UTF-16 with its mark. Code pages are not guessed at: the
 * error says why the bytes are no text, and what to do.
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

/** `text` in the encoding, and with the mark, of the file that holds `before`. */
export function encodeLike(before: Uint8Array, text: string): Uint8Array {
  const { name, markBytes } = encodingOf(before), mark = before.subarray(0, markBytes);
  if (name === "utf-8") return joined(mark, new TextEncoder().encode(text));
  const body = new DataView(new ArrayBuffer(text.length * 2));
  for (let i = 0; i < text.length; i++) {
    body.setUint16(i * 2, text.charCodeAt(i), name === "utf-16le");
  }
  return joined(mark, new Uint8Array(body.buffer));
}

function joined(head: Uint8Array, tail: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(head.length + tail.length);
  bytes.set(head);
  bytes.set(tail, head.length);
  return bytes;
}
