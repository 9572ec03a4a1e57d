// The content of a gzipped request (RFC 1952), which is every byte but the time in its header.
//
//   1f 8b · method · flags · time (u32) · extra flags · system · data · CRC-32 · length
import type { RequestContent } from "../apis/request_content.ts";
import type { Span } from "../messages/json_spans.ts";
import { type Header, headerValue } from "../messages/proxy_headers.ts";

const GZIP = /^(?:x-)?gzip$/i;
const SIGNATURE: readonly number[] = [0x1f, 0x8b, 8];
/** A checksum of the header, which covers the time, and the reserved flags. */
const UNSUPPORTED_FLAGS = 0b1110_0010;
const FRAME_BYTES = 18;
const TIME: Span = { start: 4, end: 8 };

/** Returns null unless the request is gzipped. */
export function gzipContent(headers: readonly Header[], body: Uint8Array): RequestContent | null {
  const isGzip = GZIP.test(headerValue(headers, "content-encoding") ?? "") &&
    body.length >= FRAME_BYTES && SIGNATURE.every((byte, i) => body[i] === byte) &&
    (body[SIGNATURE.length] & UNSUPPORTED_FLAGS) === 0;
  return isGzip ? { cuts: [TIME], layout: "gzip", headers } : null;
}

/** Returns a copy of a gzipped body with the time 0. Returns any other body itself. */
export function withoutGzipTime(headers: readonly Header[], body: Uint8Array): Uint8Array {
  if (gzipContent(headers, body) === null) return body;
  return new Uint8Array(body).fill(0, TIME.start, TIME.end);
}
