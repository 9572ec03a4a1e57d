// Splits logged commands that may exceed the target's limits on a request.
import { ARGUMENTS_MAX } from "../../limits.ts";
import { textOf, type Words } from "./log_reader.ts";
import { COMMAND_BYTES_MAX, COMMAND_WORDS_MAX, PAYLOAD_BYTES_MAX } from "./value_commands.ts";

/** The most bytes that RESP adds to an argument. */
const WORD_OVERHEAD_BYTES = 16;
const OPTION = /^(?:NX|XX|GT|LT|CH)$/;

/** Commands that handle each element on its own: the words before the elements, and per element. */
const SHAPES: readonly (readonly [names: RegExp, headerWords: number, elementWords: number])[] = [
  [/^(?:DEL|UNLINK)$/, 1, 1],
  [/^MSET$/, 1, 2],
  [/^(?:[LR]PUSHX?|SADD|[SZ]REM|[HX]DEL|PFADD)$/, 2, 1],
  [/^(?:HM?SET|ZADD)$/, 2, 2],
  [/^XACK$/, 3, 1],
];

export function isLong(words: Words): boolean {
  let bytes = 0;
  for (const word of words) bytes += word.length + WORD_OVERHEAD_BYTES;
  return words.length > ARGUMENTS_MAX || bytes > PAYLOAD_BYTES_MAX;
}

/** Returns short commands with the same effect, or null if the command cannot be split. */
export function splitCommand(name: string, words: Words): Words[] | null {
  const shape = SHAPES.find(([names]) => names.test(name));
  if (shape === undefined) return null;
  const [, headerWords, elementWords] = shape;
  let at = headerWords;
  while (name === "ZADD" && OPTION.test(textOf(words[at]))) at++;
  const header = words.slice(0, at), pieces: Words[] = [];
  for (let start = at, bytes = 0; at < words.length;) {
    bytes += words[at++].length;
    const count = at - start, isFull = count >= COMMAND_WORDS_MAX || bytes >= COMMAND_BYTES_MAX;
    if (at === words.length || isFull && count % elementWords === 0) {
      pieces.push([...header, ...words.slice(start, at)]);
      start = at;
      bytes = 0;
    }
  }
  return pieces;
}
