// Scans the commas and brackets of a JSON body before it is parsed. Its values are counted, because
// they take far more memory than their characters. A long array is split into short ones, so that
// parsing it does not stall other clients.
import {
  ARGUMENTS_MAX,
  HTTP_JSON_CONTAINERS_MAX,
  HTTP_JSON_DEPTH_MAX,
  HTTP_JSON_MEMBERS_MAX,
} from "../../../limits.ts";

const QUOTE = 34, COMMA = 44, BACKSLASH = 92;
const OPEN_ARRAY = 91, CLOSE_ARRAY = 93, OPEN_OBJECT = 123, CLOSE_OBJECT = 125;
const BLANK = /^[ \t\r\n]*$/;
/** The estimated heap size of one parsed value, including its share of the resulting command. */
const VALUE_BYTES = 32;
/** The same estimate for an array or object. */
const CONTAINER_BYTES = 96;

/** For each open container, the number of further commas that it may have. */
const commasLeft = new Int32Array(HTTP_JSON_DEPTH_MAX + 1);
const isObject = new Uint8Array(HTTP_JSON_DEPTH_MAX + 1);

/**
 * Returns the memory that parsing will need in addition to the text, or a message that names the
 * exceeded limit. It does not check the syntax.
 */
export function parsedBytes(text: string): number | string {
  let depth = 0, containers = 0, commas = 0;
  for (let at = 0; (at = nextMark(text, at)) >= 0; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) break;
    if (code === COMMA) {
      commas++;
      if (depth === 0 || commasLeft[depth]-- > 0) continue;
      return isObject[depth] === 1
        ? `an object has more than ${HTTP_JSON_MEMBERS_MAX} members`
        : `an array has more than ${ARGUMENTS_MAX} elements`;
    } else if (code === OPEN_ARRAY || code === OPEN_OBJECT) {
      if (++depth > HTTP_JSON_DEPTH_MAX) {
        return `nesting is deeper than ${HTTP_JSON_DEPTH_MAX} levels`;
      }
      if (++containers > HTTP_JSON_CONTAINERS_MAX) {
        return `there are more than ${HTTP_JSON_CONTAINERS_MAX} arrays and objects`;
      }
      isObject[depth] = code === OPEN_OBJECT ? 1 : 0;
      commasLeft[depth] = (code === OPEN_OBJECT ? HTTP_JSON_MEMBERS_MAX : ARGUMENTS_MAX) - 1;
    } else if (depth > 0) depth--;
  }
  return commas * VALUE_BYTES + containers * CONTAINER_BYTES;
}

/**
 * Yields unparsed arrays of about `chars` characters, or of one longer element. Throws a
 * SyntaxError if the text is not one array.
 */
export function* listPieces(text: string, chars: number): Generator<string> {
  const open = text.indexOf("[");
  if (open < 0 || !BLANK.test(text.slice(0, open))) throw new SyntaxError("it is not a list");
  let start = open + 1, depth = 0;
  for (let at = start; (at = nextMark(text, at)) >= 0; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) throw new SyntaxError("unterminated string");
    if (code === OPEN_ARRAY || code === OPEN_OBJECT) depth++;
    else if (code === CLOSE_ARRAY || code === CLOSE_OBJECT) {
      if (depth-- > 0) continue;
      if (code === CLOSE_OBJECT || !BLANK.test(text.slice(at + 1))) break;
      yield sliceAsArray(text, start, at, start === open + 1);
      return;
    } else if (code === COMMA && depth === 0 && at - start >= chars) {
      yield sliceAsArray(text, start, at, false);
      start = at + 1;
    }
  }
  throw new SyntaxError("unterminated list");
}

function sliceAsArray(text: string, start: number, end: number, mayBeEmpty: boolean): string {
  const elements = text.slice(start, end);
  if (!mayBeEmpty && BLANK.test(elements)) throw new SyntaxError("an element is missing");
  return `[${elements}]`;
}

/**
 * Returns the index of the next comma or bracket outside of strings, or of the start of an
 * unterminated string. Returns −1 at the end.
 */
function nextMark(text: string, at: number): number {
  for (; at < text.length; at++) {
    const code = text.charCodeAt(at);
    // Brackets and braces differ only in bit 5.
    if (code === COMMA || (code | 32) === OPEN_OBJECT || (code | 32) === CLOSE_OBJECT) return at;
    if (code !== QUOTE) continue;
    const end = endOfString(text, at);
    if (end < 0) return at;
    at = end;
  }
  return -1;
}

/** Returns the index of the quotation mark that ends the string at `start`, or −1. */
function endOfString(text: string, start: number): number {
  for (let end = start;;) {
    end = text.indexOf('"', end + 1);
    if (end < 0) return -1;
    let escapes = 0;
    while (text.charCodeAt(end - 1 - escapes) === BACKSLASH) escapes++;
    if (escapes % 2 === 0) return end;
  }
}
