// A short value as an answer, with its tag and what is left of its life; knows neither key nor command.
import { asciiText } from "../../runtime/byte_text.ts";
import {
  entityTag,
  TAGGED_AT_ONCE_BYTES_MAX,
  taggedAscii,
  tagListHas,
  tagOf,
} from "./entity_tag.ts";
import { headerOf } from "../../runtime/request_parts.ts";
import { problem } from "./problem.ts";
import { type Header, quickResponse } from "../../runtime/response_parts.ts";
import { FRESH } from "./caching.ts";

const MS_PER_S = 1000;
export const CONDITION_FAILED = "the key does not match the request's condition";

/** The value `bytes[start..end)` as an answer, or that the client has it already; `leftMs` is PTTL's number. */
export function valueResponse(
  request: Request,
  bytes: Uint8Array,
  start: number,
  end: number,
  isHead: boolean,
  leftMs: number,
): Response {
  const isTaggedAtOnce = end - start <= TAGGED_AT_ONCE_BYTES_MAX;
  const tag = isTaggedAtOnce ? entityTag(bytes, start, end) : tagOf(bytes.subarray(start, end));
  const withheld = withheldResponse(request, tag, leftMs);
  if (withheld !== null) return withheld;
  const headers = valueHeaders(tag, leftMs);
  if (isHead) {
    headers.push(["content-length", String(end - start)]);
    return new Response(null, { headers });
  }
  return quickResponse(
    isTaggedAtOnce && taggedAscii
      ? asciiText(bytes, start, end)
      : bytes.subarray(start, end) as Uint8Array<ArrayBuffer>,
    headers,
  );
}

/** The answer in place of a value that the request's conditions do not want, null if it is wanted. */
export function withheldResponse(request: Request, tag: string, leftMs: number): Response | null {
  const wanted = headerOf(request, "if-match");
  if (wanted !== null && !tagListHas(wanted, tag, false)) {
    return problem("condition-failed", CONDITION_FAILED);
  }
  const known = headerOf(request, "if-none-match");
  return known !== null && tagListHas(known, tag, true) ? knownResponse(tag, leftMs) : null;
}

/** That the client has the value with that tag already. */
function knownResponse(tag: string, leftMs: number): Response {
  const headers: Header[] = [["etag", tag], FRESH];
  pushEnd(headers, leftMs);
  return new Response(null, { status: 304, headers });
}

/** What is told of every value. */
export function valueHeaders(tag: string, leftMs: number): Header[] {
  const headers: Header[] = [
    ["content-type", "application/octet-stream"],
    ["etag", tag],
    ["x-content-type-options", "nosniff"],
    FRESH,
  ];
  pushEnd(headers, leftMs);
  return headers;
}

/** Tells what is left of a life, if it has an end. */
function pushEnd(headers: Header[], leftMs: number): void {
  if (!(leftMs >= 0)) return;
  headers.push(
    ["mayfly-ttl", String(Math.floor((leftMs + MS_PER_S / 2) / MS_PER_S))],
    ["mayfly-pttl", String(leftMs)],
  );
}
