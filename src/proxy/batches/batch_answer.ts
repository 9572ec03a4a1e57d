// Takes requests and answers of `/embeddings` apart by input, and puts them together again.
// Inputs and items keep their bytes, except for an item's `index`.
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import type { Bytes } from "../body_source.ts";
import { elementsOf, isObject, parseJson, shortValue, type Span, typeOf } from "../json_spans.ts";
import { INPUTS_MAX } from "../proxy_limits.ts";
import { fieldsOf } from "../request_kind.ts";

/**
 * An element of the answer's `data` array, with the value of `index` cut out at the offset
 * `indexAt`.
 */
export interface Item {
  readonly body: Bytes;
  readonly indexAt: number;
}

export interface SplitAnswer {
  readonly envelope: Envelope;
  readonly items: (Item & { readonly length: number })[];
}

/** An answer's top-level fields. `data` is only a placeholder, which preserves the field order. */
export type Envelope = Record<string, unknown>;

const encoder = new TextEncoder();
const [OPEN, COMMA, CLOSE, EMPTY_LIST, OPEN_INDEX] = ["[", ",", "]", "[]", '{"index":']
  .map((text) => encoder.encode(text));
/** The bytes of an array of token IDs: digits, commas and white space. */
const IN_TOKEN_LIST = new Uint8Array(256);
for (const byte of encoder.encode("0123456789, \t\r\n")) IN_TOKEN_LIST[byte] = 1;

/** The length of OpenAI's longest vectors, which is assumed if a request names none. */
const ASSUMED_DIMENSIONS = 3072;
const BASE64_FLOAT_BYTES = 16 / 3, TEXT_FLOAT_BYTES = 24, ITEM_OVERHEAD_BYTES = 100;
/** Each entry repeats the envelope. A longer field describes the inputs of one batch. */
const KEPT_FIELD_LENGTH_MAX = 512;

/** Estimates the size of one item of the answer from the request's fields. */
export function estimateItemBytes(body: Bytes, fields: ReadonlyMap<string, Span>): number {
  const dimensions = shortValue(body, fields.get("dimensions"));
  const encoding = shortValue(body, fields.get("encoding_format"));
  const count = typeof dimensions === "number" ? dimensions : ASSUMED_DIMENSIONS;
  const floatBytes = encoding === "base64" ? BASE64_FLOAT_BYTES : TEXT_FLOAT_BYTES;
  return ITEM_OVERHEAD_BYTES + count * floatBytes;
}

/** Returns the inputs in the value of `input`, or null if it has an unknown form. */
export function inputsOf(body: Bytes, input: Span): Span[] | null {
  if (typeOf(body, input) === "string" || isTokenList(body, input)) return [input];
  const inputs = elementsOf(body, input, INPUTS_MAX);
  if (inputs === null || inputs.length === 0) return null;
  const isUniform = inputs.every((each) => typeOf(body, each) === "string") ||
    inputs.every((each) => isTokenList(body, each));
  return isUniform ? inputs : null;
}

function isTokenList(body: Bytes, span: Span): boolean {
  if (typeOf(body, span) !== "array" || body[span.end - 1] !== CLOSE[0]) return false;
  for (let at = span.start + 1; at < span.end - 1; at++) if (!IN_TOKEN_LIST[body[at]]) return false;
  return span.end - span.start > 2;
}

/** Returns the request with only these inputs. */
export function withInputs(body: Bytes, input: Span, inputs: readonly Span[]): Bytes {
  const list = inputs.flatMap(({ start, end }, i) => [i ? COMMA : OPEN, body.subarray(start, end)]);
  return joinBytes([body.subarray(0, input.start), ...list, CLOSE, body.subarray(input.end)]);
}

/**
 * Returns an answer's items in the order of the inputs, or null unless it has exactly one vector
 * for each of `count` inputs. The items overwrite `answer`, which stays intact if the result is
 * null. Yields after each item.
 */
export function* splitAnswer(
  answer: Bytes,
  count: number,
): Generator<void, SplitAnswer | null> {
  const data = fieldsOf(answer)?.get("data"), spans = data && elementsOf(answer, data, count);
  if (!spans || spans.length !== count) return null;
  const envelope = parseJson(
    joinBytes([answer.subarray(0, data.start), EMPTY_LIST, answer.subarray(data.end)]),
  );
  if (!isObject(envelope) || (envelope.error ?? null) !== null) return null;
  const found = new Array<{ span: Span; hole: Span | undefined; length: number }>(count);
  for (const [position, span] of spans.entries()) {
    const item = parseJson(answer.subarray(span.start, span.end)), fields = fieldsOf(answer, span);
    if (!isObject(item) || fields === null || !isVector(item.embedding)) return null;
    // Gemini omits an index of 0.
    const index = item.index ?? position;
    if (typeof index !== "number" || !Number.isInteger(index) || index < 0) return null;
    if (index >= count || found[index] !== undefined) return null;
    found[index] = { span, hole: fields.get("index"), length: vectorLength(item.embedding) };
    yield;
  }
  const items = found.map(({ span: { start, end }, hole, length }) => {
    if (hole === undefined) {
      const body = joinBytes([OPEN_INDEX, COMMA, answer.subarray(start + 1, end)]);
      return { body, indexAt: OPEN_INDEX.length, length };
    }
    const indexAt = hole.start - start;
    answer.copyWithin(hole.end - indexAt, start, hole.start);
    return { body: answer.subarray(hole.end - indexAt, end), indexAt, length };
  });
  return { envelope, items };
}

/**
 * Returns a vector's number of elements, or of characters in base64. A model that returns one vector
 * per token has their length.
 */
function vectorLength(vector: unknown): number {
  if (!Array.isArray(vector)) return typeof vector === "string" ? vector.length : 0;
  return Array.isArray(vector[0]) ? vector[0].length : vector.length;
}

/** Returns the `vectorLength()` of an item, by parsing it. */
export function measureItem({ body, indexAt }: Item): number {
  const item = parseJson(
    joinBytes([body.subarray(0, indexAt), digitsOf(0), body.subarray(indexAt)]),
  );
  return isObject(item) ? vectorLength(item.embedding) : 0;
}

/**
 * Whether a value is a usable embedding. A list with null is not, because llama.cpp writes NaN as
 * null.
 */
function isVector(value: unknown): boolean {
  if (Array.isArray(value)) return value.length > 0 && !value.includes(null);
  return typeof value === "string" && value !== "";
}

/** Returns the JSON that entries keep of an envelope: every field, with nothing billed. */
export function keptEnvelope(envelope: Envelope): string {
  const fields = Object.entries(envelope).map(([name, value]) => {
    const json = JSON.stringify(
      value,
      (_, each) => name === "usage" && typeof each === "number" ? 0 : each,
    );
    const isLong = json.length > KEPT_FIELD_LENGTH_MAX;
    return `${JSON.stringify(name)}:${isLong ? json[0] + json.at(-1) : json}`;
  });
  return `{${fields.join(",")}}`;
}

/** Returns the envelope for a request whose inputs were all cached, from one entry's description. */
export function cachedEnvelope(model: string, kept: unknown): Envelope {
  const envelope = typeof kept === "string" ? parseJson(kept) : null;
  if (isObject(envelope)) return { ...envelope, data: [] };
  // Mistral's SDKs require `id`.
  const usage = { prompt_tokens: 0, completion_tokens: 0, total_tokens: 0 };
  return { id: "cached", object: "list", data: [], model, usage };
}

/** Returns `later`, with the token usage of both envelopes added up. */
export function withUsageOf(earlier: Envelope | null, later: Envelope): Envelope {
  if (!isObject(earlier?.usage) || !isObject(later.usage)) return later;
  const usage = { ...later.usage };
  for (const [name, value] of Object.entries(earlier.usage)) {
    if (typeof value === "number") usage[name] = value + (Number(usage[name]) || 0);
  }
  return { ...later, usage };
}

/** Returns the parts of an answer. They refer to the items, so a repeated input costs no memory. */
export function joinAnswer(envelope: Envelope, items: readonly Item[]): Bytes[] {
  // NUL marks the place of the items. JSON.stringify escapes that character, so it occurs only
  // once.
  const members = Object.entries(envelope).map(([name, value]) =>
    `${JSON.stringify(name)}:${name === "data" ? "[\0]" : JSON.stringify(value)}`
  );
  const [before, after] = `{${members.join(",")}}`.split("\0");
  const parts: Bytes[] = [encoder.encode(before)];
  items.forEach(({ body, indexAt }, index) => {
    if (index > 0) parts.push(COMMA);
    parts.push(body.subarray(0, indexAt), digitsOf(index), body.subarray(indexAt));
  });
  parts.push(encoder.encode(after));
  return parts;
}

/** Encodes an integer as ASCII, several times faster than TextEncoder does for a few characters. */
function digitsOf(number: number): Bytes {
  const text = `${number}`, bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}
