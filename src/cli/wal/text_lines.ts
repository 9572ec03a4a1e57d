// Reads a file or standard input line by line, in bounded memory.
import { grown } from "../../bytes/grown_array.ts";

const READ_BYTES = 262_144;
const LF = 10;

export interface TextLine {
  readonly text: string;
  /** The line number, starting at 1. */
  readonly number: number;
  /** The file offset of the end of this line. */
  readonly endBytes: number;
}

/** An error in a specific line. */
export class LineError extends Error {
  constructor(readonly lineNumber: number, message: string) {
    super(message);
  }
}

/**
 * Yields the lines from `read`, which returns null at the end. Strips line endings (LF, CRLF or CR)
 * and a UTF-8 byte order mark. Throws `LineError`, and passes on errors from `read`.
 */
export function* textLines(
  read: (into: Uint8Array) => number | null,
  lineBytesMax: number,
): Generator<TextLine> {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  let buffer = new Uint8Array(READ_BYTES), length = 0, searched = 0, lineNumber = 0, endBytes = 0;
  for (let atEnd = false; !atEnd || length > 0;) {
    const found = buffer.subarray(0, length).indexOf(LF, searched);
    if (found < 0 && !atEnd) {
      searched = length;
      if (length > lineBytesMax) {
        throw new LineError(lineNumber + 1, `it is longer than ${lineBytesMax} bytes`);
      }
      if (length === buffer.length) buffer = grown(buffer);
      const count = read(buffer.subarray(length));
      if (count === null) atEnd = true;
      else length += count;
      continue;
    }
    // Yield all complete lines in the buffer, so that it is compacted only once.
    let start = 0;
    for (let end = found < 0 ? length : found; end >= 0;) {
      lineNumber++;
      endBytes += end - start + 1;
      const text = lineText(decoder, buffer.subarray(start, end), lineNumber);
      if (text.includes("\r")) {
        const parts = text.replace(/\r$/, "").split("\r");
        for (const part of parts) yield { text: part, number: lineNumber++, endBytes };
        lineNumber--;
      } else {
        yield { text, number: lineNumber, endBytes };
      }
      start = Math.min(end + 1, length);
      end = start < length ? buffer.subarray(0, length).indexOf(LF, start) : -1;
    }
    buffer.copyWithin(0, start, length);
    length -= start;
    searched = length;
  }
}

function lineText(decoder: TextDecoder, bytes: Uint8Array, lineNumber: number): string {
  try {
    return decoder.decode(bytes);
  } catch {
    throw new LineError(lineNumber, "it is not UTF-8: save the file as UTF-8");
  }
}
