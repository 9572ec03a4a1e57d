// The check of a whole answer against its API's shape: as JSON, as a stream of events, or as media.
import { createParser } from "eventsource-parser";
import { utf8Text } from "../../runtime/byte_text.ts";
import type { AnswerShape, JsonObject } from "../apis/api.ts";
import { isObject, parseJson } from "../messages/json_spans.ts";
import { headerValue } from "../messages/proxy_headers.ts";
import { EVENT_STREAM } from "../messages/stream_types.ts";
import { SHAPED_BYTES_MAX } from "../resources/proxy_limits.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import { DONE } from "./answer_check.ts";

/**
 * Returns the object that reports the answer's usage and errors, or why the answer must not be
 * stored. `format` is the request's `response_format`.
 */
export function readShaped(
  { isAnswer, isEmpty, mediaType, mediaFormats, lastEvent, joinChunks }: AnswerShape,
  { headers, isCloseDelimited }: AnswerHead,
  body: Uint8Array,
  format: string,
): JsonObject | "shape" | "incomplete" | "unframed" | "stream" | "size" {
  const type = headerValue(headers, "content-type") ?? "";
  if (body.length === 0) return "incomplete";
  if (mediaType?.test(type) && (mediaFormats?.includes(format) ?? true)) {
    // Only the transport can show that such a body is whole.
    if (isCloseDelimited) return "unframed";
    const mayBeEmpty = isEmpty !== undefined && body.length <= SHAPED_BYTES_MAX;
    return mayBeEmpty && isEmpty(utf8Text(body, 0, body.length)) ? "incomplete" : {};
  }
  if (body.length > SHAPED_BYTES_MAX) return "size";
  if (EVENT_STREAM.test(type)) {
    const { events, isDone } = eventsOf(body);
    const last = events.at(-1);
    const hasLastEvent = lastEvent !== undefined && last?.type === lastEvent;
    const result = hasLastEvent ? last : isDone && joinChunks?.(events);
    if (!result) return "stream";
    return isEmpty?.(result) ? "incomplete" : result;
  }
  const answer = parseJson(body);
  if (!isObject(answer) || !isAnswer(answer)) return "shape";
  return isEmpty?.(answer) ? "incomplete" : answer;
}

/** Whether an answer is media whose end could not be told from a failure. */
export function lacksLength(shape: AnswerShape | undefined, head: AnswerHead): boolean {
  return shape?.mediaNeedsLength === true && (head.encodedBytes ?? head.lengthBytes) === Infinity &&
    shape.mediaType!.test(headerValue(head.headers, "content-type") ?? "");
}

/** Whether an answer is neither JSON nor of known length. Its client may use each piece at once. */
export function flows({ headers, lengthBytes }: AnswerHead): boolean {
  const type = headerValue(headers, "content-type") ?? "";
  return lengthBytes === Infinity && !/^application\/json *(?:;|$)/i.test(type);
}

/** Returns no events if any is malformed or reports an error. `isDone` means a final `[DONE]`. */
function eventsOf(body: Uint8Array): { events: JsonObject[]; isDone: boolean } {
  const events: JsonObject[] = [];
  let isDone = false;
  let hasFailed = false;
  const parser = createParser({
    onEvent({ event: name, data }): void {
      isDone = data.trim() === DONE;
      if (isDone) return;
      const event = parseJson(data);
      if (isObject(event) && !event.error && event.type !== "error" && name !== "error") {
        events.push(event);
      } else hasFailed = true;
    },
    onError(): void {
      hasFailed = true;
    },
  });
  parser.feed(`${utf8Text(body, 0, body.length)}\n\n`);
  return { events: hasFailed ? [] : events, isDone };
}
