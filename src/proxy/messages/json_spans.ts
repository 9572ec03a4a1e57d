// Locates the members of a JSON object and the elements of an array, without building their values.
//
// Keys are made of the bytes as sent, and a parsed tree can take twenty times the memory of its
// text. Only the syntax of the level that is split is checked; the upstream rejects the rest.
import { isBlank, skipBlanks, skipString, skipValue } from "../../bytes/json_skipping.ts";
import { utf8Text } from "../../runtime/byte_text.ts";

/** The bytes `[start, end)` of one value. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

export interface Member extends Span {
  readonly name: string;
  /** The offset of the name's opening quote. */
  readonly nameAt: number;
}

/** A span that a key replaces with the number of a tool call, or else leaves out. */
export interface Edit extends Span {
  readonly number?: number;
}

const QUOTE = 34, COMMA = 44, COLON = 58, BACKSLASH = 92;
const ZERO = 48;
const OPEN_ARRAY = 91, CLOSE_ARRAY = 93, OPEN_OBJECT = 123, CLOSE_OBJECT = 125;
/** The longest name or scalar that is decoded. */
const DECODED_BYTES_MAX = 4096;
/** The longest string that is built by concatenation. V8 keeps a longer one as a rope. */
const PLAIN_BYTES_MAX = 14;

export function wholeSpan(bytes: Uint8Array): Span {
  let end = bytes.length;
  while (end > 0 && isBlank(bytes[end - 1])) end--;
  return { start: skipBlanks(bytes, 0), end };
}

export function typeOf(bytes: Uint8Array, { start }: Span): "string" | "array" | "other" {
  return bytes[start] === QUOTE ? "string" : bytes[start] === OPEN_ARRAY ? "array" : "other";
}

/**
 * Returns the members of an object, or null if the span is no object or has more than `countMax`.
 */
export function membersOf(bytes: Uint8Array, span: Span, countMax: number): Member[] | null {
  return split(bytes, span, OPEN_OBJECT, CLOSE_OBJECT, countMax, (at) => {
    if (bytes[at] !== QUOTE) return null;
    const nameEnd = skipString(bytes, at), colon = skipBlanks(bytes, nameEnd);
    const name = shortValue(bytes, { start: at, end: nameEnd });
    if (typeof name !== "string" || bytes[colon] !== COLON) return null;
    const start = skipBlanks(bytes, colon + 1);
    return { name, nameAt: at, start, end: skipValue(bytes, start) };
  });
}

/**
 * Returns the elements of an array, or null if the span is no array or has more than `countMax`.
 */
export function elementsOf(bytes: Uint8Array, span: Span, countMax: number): Span[] | null {
  const read = (start: number): Span => ({ start, end: skipValue(bytes, start) });
  return split(bytes, span, OPEN_ARRAY, CLOSE_ARRAY, countMax, read);
}

/** Parses a short value. Returns undefined if it is missing, long or invalid. */
export function shortValue(bytes: Uint8Array, span: Span | undefined): unknown {
  if (span === undefined || span.end - span.start > DECODED_BYTES_MAX) return undefined;
  // The usual temperature is not worth two native calls.
  if (span.end - span.start === 1 && bytes[span.start] === ZERO) return 0;
  return plainString(bytes, span) ??
    parseJson(utf8Text(bytes, span.start, Math.min(span.end, bytes.length)));
}

/**
 * Decodes a short ASCII string without escapes, such as a name, faster than the native calls do.
 */
function plainString(bytes: Uint8Array, { start, end }: Span): string | null {
  if (end - start > PLAIN_BYTES_MAX || bytes[start] !== QUOTE) return null;
  let text = "";
  for (let at = start + 1; at < end - 1; at++) {
    if (bytes[at] < 32 || bytes[at] > 126 || bytes[at] === BACKSLASH) return null;
    text += String.fromCharCode(bytes[at]);
  }
  return text;
}

/** Returns undefined for invalid JSON. */
export function parseJson(json: Uint8Array | string): unknown {
  try {
    return JSON.parse(typeof json === "string" ? json : utf8Text(json, 0, json.length));
  } catch {
    return undefined;
  }
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function split<Item extends Span>(
  bytes: Uint8Array,
  { start, end }: Span,
  open: number,
  close: number,
  countMax: number,
  read: (at: number) => Item | null,
): Item[] | null {
  if (bytes[start] !== open || bytes[end - 1] !== close) return null;
  const items: Item[] = [];
  let at = skipBlanks(bytes, start + 1);
  if (at === end - 1) return items;
  while (items.length < countMax) {
    const item = read(at);
    if (item === null || item.end === item.start || item.end >= end) return null;
    items.push(item);
    at = skipBlanks(bytes, item.end);
    if (at === end - 1) return items;
    if (bytes[at] !== COMMA) return null;
    at = skipBlanks(bytes, at + 1);
  }
  return null;
}
