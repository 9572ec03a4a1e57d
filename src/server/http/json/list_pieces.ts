// Splits a long JSON array into short ones, so that parsing it does not stall other clients.
import { endOfString } from "./json_size.ts";

const QUOTE = 34;
const COMMA = 44;
const OPEN_ARRAY = 91;
const CLOSE_ARRAY = 93;
const OPEN_MAP = 123;
const CLOSE_MAP = 125;
const BLANK = /^[ \t\r\n]*$/;

/**
 * Yields unparsed arrays of about `chars` characters, or of one longer element. Throws a
 * SyntaxError if the text is not one array.
 */
export function* listPieces(text: string, chars: number): Generator<string> {
  const open = text.indexOf("[");
  if (open < 0 || !BLANK.test(text.slice(0, open))) throw new SyntaxError("it is not a list");
  let start = open + 1, depth = 0;
  for (let at = start; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) {
      at = endOfString(text, at);
      if (at < 0) throw new SyntaxError("unterminated string");
    } else if (code === OPEN_ARRAY || code === OPEN_MAP) depth++;
    else if (code === CLOSE_ARRAY || code === CLOSE_MAP) {
      if (depth-- > 0) continue;
      if (code === CLOSE_MAP || !BLANK.test(text.slice(at + 1))) break;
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
