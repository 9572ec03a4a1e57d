// Counts the values of a JSON text before it is parsed, because a value takes far more memory than
// its characters.
import {
  ARGUMENTS_MAX,
  HTTP_JSON_CONTAINERS_MAX,
  HTTP_JSON_DEPTH_MAX,
  HTTP_JSON_MEMBERS_MAX,
} from "../../../limits.ts";

const QUOTE = 34;
const COMMA = 44;
const OPEN_ARRAY = 91;
const BACKSLASH = 92;
const CLOSE_ARRAY = 93;
const OPEN_OBJECT = 123;
const CLOSE_OBJECT = 125;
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
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) {
      at = endOfString(text, at);
      if (at < 0) break;
    } else if (code === COMMA) {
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
    } else if ((code === CLOSE_ARRAY || code === CLOSE_OBJECT) && depth > 0) depth--;
  }
  return commas * VALUE_BYTES + containers * CONTAINER_BYTES;
}

/** Returns the index of the quotation mark that ends the string at `start`, or −1. */
export function endOfString(text: string, start: number): number {
  for (let end = start;;) {
    end = text.indexOf('"', end + 1);
    if (end < 0) return -1;
    let escapes = 0;
    while (text.charCodeAt(end - 1 - escapes) === BACKSLASH) escapes++;
    if (escapes % 2 === 0) return end;
  }
}
