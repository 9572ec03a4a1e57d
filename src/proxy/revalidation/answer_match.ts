// Measures how far two answers are apart, apart from their IDs, times, usage and division into events.
import { isUtf8 } from "node:buffer";
import { createParser } from "eventsource-parser";
import { latin1 } from "../../bytes/latin1.ts";
import { utf8Text } from "../../runtime/byte_text.ts";
import type { Api } from "../apis/api.ts";
import { LISTED } from "../apis/api_table.ts";
import { withTensorData } from "../apis/binary_tensors.ts";
import { GeneratedContent } from "../apis/generated_content.ts";
import { isObject, parseJson } from "../messages/json_spans.ts";
import { EVENT_STREAM, isStreamType } from "../messages/stream_types.ts";
import { SHAPED_BYTES_MAX } from "../resources/proxy_limits.ts";
import type { Reading } from "./sample.ts";

/** What an answer says. */
export interface Content {
  text: string;
  readonly numbers: number[];
  readonly precision: Precision;
}

/** Two numbers are equal if they differ by this share of the larger, or of `floor`. */
interface Precision {
  readonly share: number;
  readonly floor: number;
}

/** The scores of a neural network vary by up to 1 % between batches, with floats of 16 bits. */
const SCORES: Precision = { share: 0.01, floor: 0.1 };
/** A user's own model may predict a price. */
const PREDICTIONS: Precision = { share: 1e-4, floor: 1e-3 };
/** The distance of texts that differ in their first character. It outweighs that of any numbers. */
const TEXT_DISTANCE = 1e9;
const DEPTH_MAX = 32;
const STEP_BYTES = 65_536;
const TEXT_TYPE = /^$|^text\/|json|xml/i;
/** The fields that describe a call. A prediction may well be called `id`, `time` or `duration`. */
const CALL_NAME = new RegExp(
  "^(?:(?:request|trace|correlation|inference|prediction)_?id|timestamp|latency(?:_?m?s)?|" +
    "(?:elapsed|inference|processing|execution)_?time(?:_?m?s)?|(?:total|load)_duration)$",
  "i",
);
const OUTER_CALL_NAME = /^(?:id|created(?:_at)?|usage|meta(?:_info)?|timings|system_fingerprint)$/;

/** Whether an answer has text or tensors. Some servers label audio as HTML. */
export function isComparable({ type, body, jsonBytes }: Omit<Reading, "named">): boolean {
  return jsonBytes !== undefined || TEXT_TYPE.test(type) && isUtf8(body);
}

export function* contentOf({ type, body, jsonBytes }: Reading, api: Api): Generator<void, Content> {
  const isOwnModel = api === LISTED || api.list?.kind === "rows";
  const content: Content = { text: "", numbers: [], precision: isOwnModel ? PREDICTIONS : SCORES };
  const choices = new Map<number, GeneratedContent>();
  const readEvent = (event: unknown): void => {
    if (!isObject(event)) return;
    const parts = event.choices ?? event.candidates ?? [event];
    for (const part of Array.isArray(parts) ? parts.filter(isObject) : []) {
      // The events of several choices are interleaved.
      const index = Number(part.index) || 0;
      choices.getOrInsertComputed(index, () => new GeneratedContent()).read(part);
    }
  };
  if (isStreamType(type)) yield* readStream(body, type, readEvent);
  else if (jsonBytes !== undefined) {
    const answer = withTensorData(body, jsonBytes);
    yield;
    addValue(content, answer ?? latin1(body), 0);
  } else {
    const answer = body.length <= SHAPED_BYTES_MAX ? parseJson(body) : undefined;
    if (answer === undefined) return { ...content, text: utf8Text(body, 0, body.length) };
    if (api.generation) [answer].flat().forEach(readEvent);
    else addValue(content, answer, 0);
    yield;
  }
  for (const [, { text, numbers }] of [...choices].sort(([a], [b]) => a - b)) {
    content.text += text;
    for (const number of numbers) content.numbers.push(number);
  }
  return content;
}

/** Returns 0 for equal contents. Of two texts, those with a longer common start are closer. */
export function distanceBetween(a: Content, b: Content): number {
  if (a.text !== b.text || a.numbers.length !== b.numbers.length) {
    return TEXT_DISTANCE / (1 + commonLength(a.text, b.text));
  }
  const { share, floor } = a.precision;
  return a.numbers.reduce((most, x, i) => {
    const y = b.numbers[i];
    const distance = Math.abs(x - y) / Math.max(floor, Math.abs(x), Math.abs(y));
    const areIntegers = Number.isInteger(x) && Number.isInteger(y);
    return distance > (areIntegers ? 0 : share) ? Math.max(most, distance) : most;
  }, 0);
}

/** Returns how many characters two texts have in common at their start. */
export function commonLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}

function* readStream(
  body: Uint8Array,
  type: string,
  readEvent: (event: unknown) => void,
): Generator<void, void> {
  const parser = createParser({ onEvent: ({ data }) => readEvent(parseJson(data)) });
  const hasEvents = EVENT_STREAM.test(type);
  for (let start = 0; start < body.length; yield) {
    const end = body.indexOf("\n".charCodeAt(0), start + STEP_BYTES) + 1 || body.length;
    const text = utf8Text(body, start, end);
    if (hasEvents) parser.feed(end === body.length ? `${text}\n\n` : text);
    else for (const line of text.split("\n")) readEvent(parseJson(line));
    start = end;
  }
}

/** Adds all of a value but the fields that describe its call. Go shuffles the order of fields. */
function addValue(content: Content, value: unknown, depth: number): void {
  if (depth > DEPTH_MAX) return;
  if (typeof value === "number") content.numbers.push(value);
  else if (Array.isArray(value)) {
    for (const each of value) addValue(content, each, depth + 1);
  } else if (isObject(value)) {
    for (const name of Object.keys(value).sort()) {
      const isId = name !== "id" || typeof value.id === "string";
      if (CALL_NAME.test(name) || depth === 0 && isId && OUTER_CALL_NAME.test(name)) continue;
      content.text += `${name}:`;
      addValue(content, value[name], depth + 1);
    }
  } else content.text += `${value},`;
}
