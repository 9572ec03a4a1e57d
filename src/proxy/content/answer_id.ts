// The `id` in an answer of the Open Inference Protocol. A stored or shared answer has the ID of the
// request that computed it, so each client's copy gets that client's own.
import { skipBlanks, skipString, skipValue } from "../../bytes/json_skipping.ts";
import { joinBytes, totalBytes } from "../../bytes/piecewise_bytes.ts";
import {
  type AnswerSource,
  type Piece,
  type ProxyAnswer,
  sourceOf,
} from "../messages/answer_source.ts";
import { type Bytes, NO_BYTES } from "../messages/body_source.ts";
import { shortValue, type Span } from "../messages/json_spans.ts";
import { DIGEST_HEADER, type Header } from "../messages/proxy_headers.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import { CACHED_BYTES_MAX, FIELDS_MAX, PIECE_BYTES_MAX } from "../resources/proxy_limits.ts";
import { JSON_LENGTH_HEADER } from "./tensor_content.ts";

const [OPEN_OBJECT, QUOTE, COLON, COMMA] = new TextEncoder().encode('{":,');
/** MLServer repeats the ID in these headers. */
const ID_HEADERS: readonly string[] = ["ce-id", "ce-requestid"];
const LENGTH_HEADERS: readonly string[] = ["content-length", JSON_LENGTH_HEADER];
const encoder = new TextEncoder();

/** Returns the string in the top-level field `id`. `bytes` may be only the start of an answer. */
export function findId(bytes: Uint8Array): Span | "absent" | "truncated" {
  let at = skipBlanks(bytes, 0);
  for (let i = 0; i < FIELDS_MAX && bytes[at] === (i === 0 ? OPEN_OBJECT : COMMA); i++) {
    at = skipBlanks(bytes, at + 1);
    if (bytes[at] !== QUOTE) break;
    const name = { start: at, end: skipString(bytes, at) };
    at = skipBlanks(bytes, name.end);
    if (bytes[at] !== COLON) break;
    const start = skipBlanks(bytes, at + 1);
    const end = skipValue(bytes, start);
    if (end <= bytes.length && bytes[start] === QUOTE && shortValue(bytes, name) === "id") {
      return { start, end };
    }
    at = skipBlanks(bytes, end);
  }
  return at >= bytes.length ? "truncated" : "absent";
}

/** Returns an answer's headers and bytes with this ID. An answer without one stays as it is. */
export function replaceId(
  headers: Header[],
  bytes: Bytes,
  id: string,
): { headers: Header[]; body: Bytes[] } {
  const span = findId(bytes);
  if (typeof span === "string") return { headers, body: [bytes] };
  const oldId = shortValue(bytes, span);
  if (oldId === id) return { headers, body: [bytes] };
  const json = encoder.encode(JSON.stringify(id));
  const addedBytes = json.length - (span.end - span.start);
  const adapt = ([name, value]: Header): Header[] => {
    if (LENGTH_HEADERS.includes(name)) return [[name, `${Number(value) + addedBytes}`]];
    if (ID_HEADERS.includes(name)) return /^[ -~]+$/.test(id) ? [[name, id]] : [];
    return DIGEST_HEADER.test(name) ? [] : [[name, value]];
  };
  return {
    headers: headers.flatMap(adapt),
    body: [bytes.subarray(0, span.start), json, bytes.subarray(span.end)],
  };
}

/**
 * Resolves once the ID of a call's answer has arrived, because the headers depend on its length.
 * `isChecked` is false if memory ran out before that. The answer is then unchanged.
 */
export async function withOwnId(
  { status, headers, body }: ProxyAnswer,
  id: string,
  charge: Pick<Charge, "add" | "isExhausted">,
): Promise<{ answer: ProxyAnswer; isChecked: boolean }> {
  if (!("next" in body)) {
    return { answer: { status, ...replaceId(headers, joinBytes(body), id) }, isChecked: true };
  }
  let start = NO_BYTES;
  let ending: Piece | null = null;
  let isChecked = false;
  const hasRoom = (): boolean =>
    start.length < (charge.isExhausted ? PIECE_BYTES_MAX : CACHED_BYTES_MAX);
  while (!isChecked && hasRoom()) {
    const pieces = [start];
    // Growing by a factor keeps the copies and searches linear.
    for (let wantedBytes = start.length / 2; wantedBytes >= 0 && ending === null;) {
      const piece = await new Promise<Piece>((resolve) => body.next(resolve));
      if (typeof piece === "string") ending = piece;
      else {
        pieces.push(piece);
        charge.add(piece.length);
        wantedBytes -= piece.length;
      }
    }
    start = joinBytes(pieces);
    isChecked = ending !== null || findId(start) !== "truncated";
  }
  const own = replaceId(headers, start, id);
  return {
    answer: { status, headers: own.headers, body: resumed(own.body, body, ending) },
    isChecked,
  };
}

/** Returns a source of `parts`, and then of the `rest` unless its `ending` has been read. */
function resumed(parts: readonly Bytes[], rest: AnswerSource, ending: Piece | null): AnswerSource {
  const first = sourceOf(parts);
  let leftBytes = totalBytes(parts);
  return {
    next(take: (piece: Piece) => void): void {
      if (leftBytes > 0) {
        leftBytes -= PIECE_BYTES_MAX;
        first.next(take);
      } else if (ending === null) rest.next(take);
      else take(ending);
    },
    close: () => rest.close(),
  };
}
