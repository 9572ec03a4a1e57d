// Splits a command line into arguments, as redis-cli does.
import { bytesOf, valueOf } from "./value_texts.js";

const SPACE = String.raw` \t\n\r\v\f`;
const PLAIN = `[^${SPACE}"']`;
const QUOTED = String.raw`"((?:[^"\\]|\\.)*)"|'((?:\\'|[^'])*)'`;
/** redis-cli rejects a word that goes on after its quotes. One without spaces, as JSON, is kept. */
const LITERAL = `${PLAIN}(?:${PLAIN}|"[^${SPACE}"]*")*`;
const WORD = new RegExp(`(?:(${PLAIN}*)(?:${QUOTED})|(${LITERAL}))(?:[${SPACE}]+|$)`, "ys");
const ESCAPES = { n: "\n", r: "\r", t: "\t", b: "\b", a: "\x07" };

/** Returns the arguments, each a string or `{base64}`; null if the quotes are unbalanced. */
export function splitLine(line) {
  const text = line.trim();
  const args = [];
  WORD.lastIndex = 0;
  while (WORD.lastIndex < text.length) {
    const match = WORD.exec(text);
    if (match === null) return null;
    const [, start, double, single, literal] = match;
    if (double !== undefined) args.push(valueOf(unescaped(start, double)));
    else args.push(literal ?? start + single.replaceAll("\\'", "'"));
  }
  return args;
}

/** Returns the bytes of a word: its unquoted start, and its part in double quotes. */
function unescaped(start, quoted) {
  const bytes = Array.from(quoted.matchAll(/\\x([0-9a-fA-F]{2})|\\(.)|[^\\]+/gsu)).flatMap(
    ([all, hex, char]) =>
      hex === undefined
        ? Array.from(bytesOf(char === undefined ? all : ESCAPES[char] ?? char))
        : [parseInt(hex, 16)],
  );
  return Uint8Array.from([...bytesOf(start), ...bytes]);
}
