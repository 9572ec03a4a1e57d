// Locates the data of a stream's events in its bytes, for edits that leave all other bytes unchanged.
import { type Span, wholeSpan } from "./json_spans.ts";
import { EVENT_STREAM, LINE_STREAM } from "./stream_types.ts";

/** A body's bytes from `offset` on, with any framing inside them replaced by spaces. */
export interface EventText {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

const [LF, CR, SPACE] = new TextEncoder().encode("\n\r ");
const DATA_FIELD = new TextEncoder().encode("data:");
const BYTE_ORDER_MARK = new TextEncoder().encode("\ufeff");

/** Yields the data of each event of a complete body, or all of it if `type` is not a stream's. */
export function* eventTexts(body: Uint8Array, type: string): Generator<EventText> {
  const start = hasPrefix(body, 0, BYTE_ORDER_MARK) ? BYTE_ORDER_MARK.length : 0;
  if (EVENT_STREAM.test(type)) yield* serverSentEvents(body, start);
  else if (LINE_STREAM.test(type)) yield* lines(body, start);
  else yield textOf(body, [{ start, end: body.length }]);
}

function* lines(body: Uint8Array, start: number): Generator<EventText> {
  while (start < body.length) {
    const found = body.indexOf(LF, start);
    const end = found < 0 ? body.length : found;
    yield textOf(body, [{ start, end }]);
    start = end + 1;
  }
}

function* serverSentEvents(body: Uint8Array, start: number): Generator<EventText> {
  let data: Span[] = [];
  while (start < body.length) {
    let end = start;
    while (end < body.length && body[end] !== LF && body[end] !== CR) end++;
    if (hasPrefix(body, start, DATA_FIELD)) data.push({ start: start + DATA_FIELD.length, end });
    else if (end === start && data.length > 0) {
      yield textOf(body, data);
      data = [];
    }
    start = end + (body[end] === CR && body[end + 1] === LF ? 2 : 1);
  }
  if (data.length > 0) yield textOf(body, data);
}

/** Copies only if there are several spans. Blanks at either end are left out. */
function textOf(body: Uint8Array, spans: readonly Span[]): EventText {
  const offset = spans[0].start;
  let bytes = body.subarray(offset, spans.at(-1)!.end);
  if (spans.length > 1) {
    bytes = new Uint8Array(bytes.length).fill(SPACE);
    for (const { start, end } of spans) bytes.set(body.subarray(start, end), start - offset);
  }
  const { start, end } = wholeSpan(bytes);
  return { offset: offset + start, bytes: bytes.subarray(start, end) };
}

function hasPrefix(body: Uint8Array, at: number, prefix: Uint8Array): boolean {
  for (let i = 0; i < prefix.length; i++) if (body[at + i] !== prefix[i]) return false;
  return true;
}
