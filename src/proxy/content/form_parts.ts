// The search for the parts of a multipart body (RFC 2046), for cache keys and for recordings.
import { Buffer } from "node:buffer";
import { latin1 } from "../../bytes/latin1.ts";
import { includesAscii } from "../../runtime/byte_text.ts";
import type { Work } from "../../runtime/pacing.ts";
import type { Span } from "../messages/json_spans.ts";

export interface FormParts {
  /**
   * The bytes after each delimiter, up to the line break before the next. In a complete body the
   * last span starts with `--`.
   */
  readonly parts: Span[];
  /** Whether the delimiter also occurs inside a line, where some servers would accept it. */
  readonly hasStrayDelimiter: boolean;
}

const WINDOW_BYTES = 16_384;
const CR = 13;
const LF = 10;

/** Returns the first `countMax` parts. */
export function* findParts(body: Uint8Array, boundary: string, countMax: number): Work<FormParts> {
  const delimiter = `--${boundary}`;
  const delimiterBytes = Buffer.from(delimiter, "latin1");
  const parts: { start: number; end: number }[] = [];
  let hasStrayDelimiter = false;
  for (let from = 0; from < body.length; from += WINDOW_BYTES) {
    if (from > 0) yield null;
    const window = body.subarray(from, from + WINDOW_BYTES + delimiter.length - 1);
    if (!includesAscii(window, delimiterBytes)) continue;
    const text = latin1(window);
    for (
      let i = text.indexOf(delimiter);
      i >= 0;
      i = text.indexOf(delimiter, i + delimiter.length)
    ) {
      const at = from + i;
      if (at > 0 && (body[at - 2] !== CR || body[at - 1] !== LF)) {
        hasStrayDelimiter = true;
        continue;
      }
      if (parts.length > 0) parts.at(-1)!.end = at - 2;
      if (parts.length === countMax) return { parts, hasStrayDelimiter };
      parts.push({ start: at + delimiter.length, end: body.length });
    }
  }
  return { parts, hasStrayDelimiter };
}
