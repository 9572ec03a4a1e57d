// Keys and values as text. As in the JSON API, a value is a string, or `{base64}` if it is not
// UTF-8.

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const ESCAPES = { "\n": "n", "\r": "r", "\t": "t", "\x07": "a", "\b": "b", '"': '"', "\\": "\\" };
const ENCODED_NAME_PREFIX = "base64:";
const BINARY_BYTES_SHOWN = 24;
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},:]|[^\s"[\]{},:]+/g;
/** Deeper levels are not indented further, which bounds the size of the formatted text. */
const JSON_INDENT_MAX = 32;

export function bytesOf(value) {
  if (typeof value === "string") return encoder.encode(value);
  return Uint8Array.from(atob(value.base64), (char) => char.charCodeAt(0));
}

/** The reverse of `bytesOf()`. */
export function valueOf(bytes) {
  try {
    return decoder.decode(bytes);
  } catch {
    return { base64: btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join("")) };
  }
}

/** Returns the name that a member of a JSON reply stands for. Binary and ambiguous ones are encoded. */
export function nameOfMember(member) {
  if (!member.startsWith(ENCODED_NAME_PREFIX)) return member;
  return valueOf(bytesOf({ base64: member.slice(ENCODED_NAME_PREFIX.length) }));
}

/** Splits a flat reply of names and values. */
export function pairsOf(list) {
  return Array.from({ length: list.length / 2 }, (_, i) => [list[2 * i], list[2 * i + 1]]);
}

/** Whether the value is not UTF-8, or has control characters other than tabs and line breaks. */
export function isBinary(value) {
  return typeof value !== "string" || /[^\P{Cc}\t\r\n]/u.test(value);
}

/** A key or field name on one line. */
export function keyText(key) {
  if (key === "") return "(empty)";
  return typeof key === "string" && !/\p{Cc}/u.test(key) ? key : quotedText(key);
}

/** Quotes a value as redis-cli does, which escapes all bytes but printable ASCII. */
export function quotedBytes(value) {
  const characters = Array.from(bytesOf(value), (byte) => String.fromCharCode(byte));
  return `"${characters.join("").replace(/[^ -~]|["\\]/g, escaped)}"`;
}

/** Like `quotedBytes()`, but a text keeps its letters. */
export function quotedText(value) {
  return isBinary(value) ? quotedBytes(value) : `"${value.replace(/[\t\r\n"\\]/g, escaped)}"`;
}

/** A command argument as it would be typed: quoted only if necessary. */
export function argumentText(given) {
  const value = valueOf(bytesOf(given));
  return typeof value === "string" && /^[^\s\p{Cc}"'\\]+$/u.test(value) ? value : quotedText(value);
}

/**
 * Formats an argument from the slow log, which may have been truncated. Long binary data is cut to
 * its start.
 */
export function loggedArgumentText(base64) {
  const bytes = bytesOf({ base64 });
  const [suffix = "", omitted = 0] = /\.\.\. \((\d+) more bytes\)$/.exec(atob(base64)) ?? [];
  const kept = bytes.subarray(0, bytes.length - suffix.length);
  // The truncation may have split a character of up to four bytes.
  const text = (suffix === "" ? [0] : [0, 1, 2, 3])
    .map((cut) => valueOf(kept.subarray(0, kept.length - cut)))
    .find((value) => !isBinary(value));
  if (text !== undefined) return argumentText(text + suffix);
  if (kept.length <= BINARY_BYTES_SHOWN) return argumentText({ base64 });
  const start = quotedText(valueOf(kept.subarray(0, BINARY_BYTES_SHOWN / 2)));
  return `${start}… (binary, ${kept.length + Number(omitted)} bytes)`;
}

function escaped(character) {
  return `\\${ESCAPES[character] ?? `x${hex(character.charCodeAt(0))}`}`;
}

function hex(number, digits = 2) {
  return number.toString(16).padStart(digits, "0");
}

/** The bytes in hexadecimal, separated by spaces. */
export function hexText(bytes) {
  return Array.from(bytes, (byte) => hex(byte)).join(" ");
}

/** A hex dump: offset, 16 bytes, and their printable characters. */
export function hexLines(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const part = Array.from(bytes.subarray(at, at + 16));
    const text = part.map((b) => b >= 32 && b < 127 ? String.fromCharCode(b) : ".").join("");
    lines.push(`${hex(at, 6)}  ${hexText(part).padEnd(48)} ${text}`);
  }
  return lines.join("\n");
}

/**
 * Indents a JSON object or array; null for any other text. It works on tokens, because parsing
 * would round large numbers and reorder members. Numbers in an array stay on one line, as they are
 * usually vectors.
 */
export function formattedJson(text) {
  if (!/^\s*[[{]/.test(text)) return null;
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  const tokens = text.match(JSON_TOKEN), isNumber = (token) => /^[-\d]/.test(token);
  let depth = 0, formatted = "";
  const newLine = () => `\n${"  ".repeat(Math.min(depth, JSON_INDENT_MAX))}`;
  tokens.forEach((token, i) => {
    const before = tokens[i - 1], after = tokens[i + 1];
    if (token === "{" || token === "[") {
      depth++;
      formatted += after === "}" || after === "]" ? token : token + newLine();
    } else if (token === "}" || token === "]") {
      depth--;
      formatted += before === "{" || before === "[" ? token : newLine() + token;
    } else if (token === ",") {
      formatted += isNumber(before) && isNumber(after) ? ", " : `,${newLine()}`;
    } else formatted += token === ":" ? ": " : token;
  });
  return formatted;
}
