// Copies JSON bodies of the usual form directly into a batch.
//
// Parsing, validating and encoding again takes 40 µs for an mget of 100 keys, and 1 µs for a put.
// Here the body is encoded once, and its strings become the arguments in place.
import { WORD_PADDING_BYTES } from "../../../limits.ts";
import { type RequestBatch, STYLE_RESP } from "../../../protocol/request_batch.ts";

/** The offset of the body, after the command's name. */
const BODY_AT = 8;
const QUOTE = 34;
const COMMA = 44;
const OPEN_ARRAY = 91;
const BACKSLASH = 92;
const CLOSE_ARRAY = 93;
const CLOSE_MAP = 125;
const SPACE = 32;
const KEYS = '{"keys":';
const KEY = '{"key":';
const VALUE = Uint8Array.from('"value":', (char) => char.charCodeAt(0));
/**
 * The bytes that end the plain part of a string: quotation mark, backslash and control characters.
 */
const ENDS_PLAIN_TEXT = new Uint8Array(256).fill(1, 0, SPACE);
ENDS_PLAIN_TEXT[QUOTE] = ENDS_PLAIN_TEXT[BACKSLASH] = 1;
const encoder = new TextEncoder();

/**
 * Builds an MGET from `{"keys":["...","..."]}`. Allows a space after colons and commas, but no
 * escapes.
 */
export function putPlainKeys(batch: RequestBatch, text: string): boolean {
  if (!text.startsWith(KEYS)) return false;
  const { bytes, argStart, argEnd } = batch, end = putText(bytes, text);
  let at = skipSpace(bytes, BODY_AT + KEYS.length);
  if (end < 0 || bytes[at] !== OPEN_ARRAY) return false;
  let arg = 1;
  for (;;) {
    at = skipSpace(bytes, at + 1);
    if (bytes[at] !== QUOTE || arg === argStart.length) return false;
    argStart[arg] = ++at;
    at = plainEnd(bytes, at);
    if (at >= end || bytes[at] !== QUOTE) return false;
    argEnd[arg++] = at++;
    if (bytes[at] === COMMA) continue;
    if (bytes[at] !== CLOSE_ARRAY) return false;
    break;
  }
  if (bytes[at + 1] !== CLOSE_MAP || at + 2 !== end) return false;
  putName(batch, "MGET", arg);
  return true;
}

/**
 * Builds a SET from `{"key":"...","value":"..."}`. Allows a space after colons and commas, but no
 * escapes. The key must not be empty, and key and value must be within their limits.
 */
export function putPlainEntry(
  batch: RequestBatch,
  text: string,
  keyBytesMax: number,
  valueBytesMax: number,
): boolean {
  if (!text.startsWith(KEY)) return false;
  const { bytes, argStart, argEnd } = batch, end = putText(bytes, text);
  const keyAt = skipSpace(bytes, BODY_AT + KEY.length) + 1;
  if (end < 0 || bytes[keyAt - 1] !== QUOTE) return false;
  const keyEnd = plainEnd(bytes, keyAt), keyBytes = keyEnd - keyAt;
  if (bytes[keyEnd] !== QUOTE || bytes[keyEnd + 1] !== COMMA) return false;
  const nameAt = skipSpace(bytes, keyEnd + 2);
  for (let i = 0; i < VALUE.length; i++) if (bytes[nameAt + i] !== VALUE[i]) return false;
  const valueAt = skipSpace(bytes, nameAt + VALUE.length) + 1;
  if (bytes[valueAt - 1] !== QUOTE || valueAt >= end) return false;
  const valueEnd = plainEnd(bytes, valueAt);
  if (bytes[valueEnd] !== QUOTE || bytes[valueEnd + 1] !== CLOSE_MAP || valueEnd + 2 !== end) {
    return false;
  }
  if (keyBytes === 0 || keyBytes > keyBytesMax || valueEnd - valueAt > valueBytesMax) return false;
  argStart[1] = keyAt;
  argEnd[1] = keyEnd;
  argStart[2] = valueAt;
  argEnd[2] = valueEnd;
  putName(batch, "SET", 3);
  return true;
}

/**
 * Copies the text and appends a quotation mark as a sentinel. Returns its end, or −1 if it does not
 * fit.
 */
function putText(bytes: Uint8Array, text: string): number {
  // UTF-8 takes at most three bytes for each UTF-16 unit, and rarely more than one.
  if (BODY_AT + text.length + WORD_PADDING_BYTES > bytes.length) return -1;
  // The padding also holds the sentinel after the text.
  const room = bytes.subarray(BODY_AT, bytes.length - WORD_PADDING_BYTES);
  const { read, written } = encoder.encodeInto(text, room);
  if (read < text.length) return -1;
  bytes[BODY_AT + written] = QUOTE;
  return BODY_AT + written;
}

/** Returns the offset of the next quotation mark, backslash or control character. */
function plainEnd(bytes: Uint8Array, at: number): number {
  while (ENDS_PLAIN_TEXT[bytes[at]] === 0) at++;
  return at;
}

/** Skips one optional space. */
function skipSpace(bytes: Uint8Array, at: number): number {
  return bytes[at] === SPACE ? at + 1 : at;
}

function putName(batch: RequestBatch, name: string, argCount: number): void {
  for (let i = 0; i < name.length; i++) batch.bytes[i] = name.charCodeAt(i);
  batch.argStart[0] = 0;
  batch.argEnd[0] = name.length;
  batch.commandArg[0] = 0;
  batch.commandArg[1] = argCount;
  batch.commandStyle[0] = STYLE_RESP;
  batch.commandCount = 1;
  batch.argCount = argCount;
}
