// The tokenizer for inline commands, with the quoting and escapes of redis-cli.
import { hexDigit } from "../bytes/hexadecimal.ts";
import type { RequestBatch } from "./request_batch.ts";

const DOUBLE_QUOTE = 34;
const SINGLE_QUOTE = 39;
const BACKSLASH = 92;
const LETTER_X = 120;
/** The bytes that \n, \r, \t, \b and \a stand for, by the code of their letter. */
const ESCAPES = new Map([[110, 10], [114, 13], [116, 9], [98, 8], [97, 7]]);

/**
 * Splits the line `bytes[start..end)` into arguments like Redis's sdssplitargs(). Within "...", the
 * escapes are \xHH, \n, \r, \t, \b and \a, and a backslash before any other byte is dropped. Within
 * '...', the only escape is \'.
 *
 * Arguments are unescaped in place, which never lengthens them, and the batch saves the original
 * line. They are appended to the batch without updating `argCount`. Returns their number, or −1 for
 * unbalanced quotes.
 */
export function splitInline(batch: RequestBatch, start: number, end: number): number {
  batch.reserveArguments(batch.argCount + ((end - start) >> 1) + 1);
  const { bytes, argStart, argEnd } = batch;
  const first = batch.argCount;
  let count = 0;
  let position = start;
  let isSaved = false;
  while (true) {
    while (position < end && isSpace(bytes[position])) position++;
    if (position === end) return count;
    const word = position;
    let write = word;
    let quote = 0;
    while (true) {
      if (position === end) {
        if (quote !== 0) return -1;
        break;
      }
      const byte = bytes[position];
      if (quote === 0) {
        if (byte === 32 || byte === 9 || byte === 10 || byte === 13) break;
        if (byte === DOUBLE_QUOTE || byte === SINGLE_QUOTE) {
          if (!isSaved) batch.saveLine(start, end);
          isSaved = true;
          quote = byte;
          position++;
          continue;
        }
      } else if (byte === quote) {
        position++;
        // A closing quote must be followed by whitespace or the end of the line.
        if (position < end && !isSpace(bytes[position])) return -1;
        break;
      } else if (byte === BACKSLASH && position + 1 < end) {
        const next = bytes[position + 1];
        if (quote === DOUBLE_QUOTE) {
          const hex = next === LETTER_X && position + 3 < end
            ? hexByte(bytes[position + 2], bytes[position + 3])
            : -1;
          bytes[write++] = hex >= 0 ? hex : ESCAPES.get(next) ?? next;
          position += hex >= 0 ? 4 : 2;
          continue;
        }
        if (next === SINGLE_QUOTE) {
          bytes[write++] = next;
          position += 2;
          continue;
        }
      }
      bytes[write++] = byte;
      position++;
    }
    argStart[first + count] = word;
    argEnd[first + count] = write;
    count++;
  }
}

/** C's isspace. */
function isSpace(byte: number): boolean {
  return byte === 32 || (byte >= 9 && byte <= 13);
}

/** Returns the value of two hexadecimal digits, or −1. */
function hexByte(high: number, low: number): number {
  const a = hexDigit(high);
  const b = hexDigit(low);
  return a < 0 || b < 0 ? -1 : a * 16 + b;
}
