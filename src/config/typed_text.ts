// Checks of text that was typed, pasted or saved by hand: invisible characters, and the encoding.
import { isUtf8 } from "node:buffer";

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

/** Decodes a small file of UTF-8, and drops its byte order mark. */
export function decodeText(
  bytes: Uint8Array,
): { readonly ok: string } | { readonly error: string } {
  // UTF-16 can be valid UTF-8, but has NUL in each ASCII character.
  if (isUtf8(bytes) && !bytes.includes(0)) return { ok: new TextDecoder().decode(bytes) };
  return { error: "not UTF-8 text; save it as UTF-8" };
}
