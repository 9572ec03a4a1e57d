// Takes the answer to a batch apart by input, and puts outputs together again. Outputs keep their
// bytes, except for the value of an `index`.
import { memoized } from "../../bytes/memoized.ts";
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import { type Api, embeds, type InputList } from "../apis/api.ts";
import { fieldsOf } from "../apis/request_kind.ts";
import { isFaultyVector } from "../apis/vector_check.ts";
import type { Bytes } from "../messages/body_source.ts";
import {
  elementsOf,
  isObject,
  parseJson,
  type Span,
  typeOf,
  wholeSpan,
} from "../messages/json_spans.ts";
import type { Entry, OutputDescription, OutputLayout } from "../store/cache_entry.ts";
import { arrayParts } from "./batch_request.ts";
import { type Envelope, isReusable, parseEnvelope } from "./envelope.ts";

/** The output for one input. */
export interface Item extends OutputLayout {
  readonly body: Bytes;
  /** The length of a vector, or the number of classes. Otherwise 0. */
  readonly length: number;
}

export interface SplitAnswer {
  readonly envelope: Envelope;
  readonly items: Item[];
  /** The positions of the items that the client gets, but that must not be stored. */
  readonly faulty: ReadonlySet<number>;
}

const encoder = new TextEncoder(), decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const [COMMA, EMPTY_LIST, OPEN_INDEX] = [",", "[]", '{"index":'].map((text) =>
  encoder.encode(text)
);
/** The text around the outputs is the same in most answers. */
const bytesOf = memoized((text: string): Bytes => encoder.encode(text));
/** The digits of each index that has been used, up to the most inputs that OpenAI accepts. */
const indexDigits = new Array<Bytes>(2048);
/** Outputs of about this many bytes are parsed in one call, and in one step. */
const STEP_BYTES = 16_384;
/** Marks the envelope of an answer that is only the list, as llama.cpp's at `/embeddings` is. */
const BARE = "";
/** Numbers that Python and TensorFlow write, although JSON has none like them. */
const NOT_FINITE = /-?(?:NaN|Infinity)/g;

/**
 * Returns an answer's items in the order of the inputs, or null unless it has exactly one output
 * for each of `count` inputs. The items overwrite `answer`, which stays intact if the result is
 * null. `format` is the request's `vectorFormat()`.
 */
export function* splitAnswer(
  api: Api,
  answer: Bytes,
  count: number,
  format = "",
): Generator<void, SplitAnswer | null> {
  const list = api.list!, whole = wholeSpan(answer), faulty = new Set<number>();
  const isBare = list.outputs === "" || list.isIndexed && typeOf(answer, whole) === "array";
  const outputs = isBare ? whole : fieldsOf(answer)?.get(list.outputs);
  if (outputs === undefined) return null;
  // Cohere has a list for each number format, and may name the other formats without one.
  const named = isBare || list.isIndexed || api.shape ? null : fieldsOf(answer, outputs);
  const columns = [...named ?? [["", outputs] as const]]
    .filter(([, span]) => typeOf(answer, span) === "array" && span.end - span.start > 2);
  const rest = columns.flatMap(([, { start }], i) => [
    answer.subarray(columns[i - 1]?.[1].end ?? 0, start),
    EMPTY_LIST,
  ]);
  if (columns.length === 0) return null;
  rest.push(answer.subarray(columns.at(-1)![1].end));
  const envelope: Envelope | null = isBare
    ? { [BARE]: true }
    : parseEnvelope(decoder.decode(joinBytes(rest)));
  if (envelope === null || api.shape?.isEnvelope?.(envelope) === false) return null;
  if (list.echo && Object(envelope[list.echo]).length === count) envelope[list.echo] = true;
  if (!isReusable(api, envelope)) return null;
  const lists: Item[][] = [];
  for (const [name, span] of columns) {
    const items = yield* splitList(
      api,
      answer,
      span,
      count,
      name || format,
      faulty,
    );
    if (items === null) return null;
    lists.push(items);
  }
  if (named === null) return { envelope, items: lists[0], faulty };
  const items = lists[0].map(({ body }, i) => ({
    body: lists.length === 1 ? body : joinBytes(lists.map((each) => each[i].body)),
    length: lists.reduce((sum, each) => sum + each[i].length, 0),
    columns: columns.map(([name], at) => [name, lists[at][i].body.length] as const),
  }));
  return { envelope, items, faulty };
}

function* splitList(
  api: Api,
  answer: Bytes,
  list: Span,
  count: number,
  format: string,
  faulty: Set<number>,
): Generator<void, Item[] | null> {
  const spans = elementsOf(answer, list, count);
  if (spans?.length !== count) return null;
  const { vector } = api.list!;
  const hasVectors = embeds(api);
  // Of the servers that share a shape, only some number their results.
  const isIndexed = api.shape ? fieldsOf(answer, spans[0])?.has("index") : api.list!.isIndexed;
  const found = new Array<{ span: Span; hole: Span | undefined; length: number }>(count);
  let parsed: unknown[] = [], first = 0;
  for (let position = 0; position < count; position++) {
    if (position === first + parsed.length) {
      if (position > 0) yield;
      first = position;
      parsed = parseOutputs(answer, spans, first);
    }
    const span = spans[position], output = parsed[position - first];
    const values = vector ? Object(output)[vector] : output;
    const length = hasVectors ? vectorLength(values) : api.shape?.classCount?.(output) ?? 0;
    const fields = isIndexed ? fieldsOf(answer, span) : undefined;
    if (output === undefined || fields === null || length === 0 && hasVectors) return null;
    if (isObject(output) && output.error || api.shape?.isResult?.(output) === false) return null;
    // Gemini omits an index of 0.
    const index = isIndexed ? Object(output).index ?? position : position;
    if (!Number.isInteger(index) || index < 0 || index >= count || index in found) return null;
    found[index] = { span, hole: fields?.get("index"), length };
    if (hasVectors && isFaultyVector(values, format)) faulty.add(index);
  }
  return found.map(({ span: { start, end }, hole, length }) => {
    if (!isIndexed) return { body: answer.subarray(start, end), length };
    if (hole === undefined) {
      const body = joinBytes([OPEN_INDEX, COMMA, answer.subarray(start + 1, end)]);
      return { body, indexAt: OPEN_INDEX.length, length };
    }
    const indexAt = hole.start - start;
    answer.copyWithin(hole.end - indexAt, start, hole.start);
    return { body: answer.subarray(hole.end - indexAt, end), indexAt, length };
  });
}

/** Parses the outputs of one step, from the position `first`. Returns none if they are invalid. */
function parseOutputs(answer: Bytes, spans: readonly Span[], first: number): unknown[] {
  const { start } = spans[first];
  let last = first;
  while (last + 1 < spans.length && spans[last].end - start < STEP_BYTES) last++;
  const text = `[${decoder.decode(answer.subarray(start, spans[last].end))}]`;
  return (parseJson(text) ?? parseJson(text.replace(NOT_FINITE, "null")) ?? []) as unknown[];
}

/**
 * Returns a vector's number of elements, or of characters in base64. A model that returns one vector
 * per token has their length. Returns 0 for anything else.
 */
function vectorLength(vector: unknown): number {
  if (!Array.isArray(vector)) return typeof vector === "string" ? vector.length : 0;
  return Array.isArray(vector[0]) ? vector[0].length : vector.length;
}

/** Returns the `vectorLength()` of an entry that lacks it, by parsing its body. */
export function measureOutput(output: Entry<OutputDescription>): number {
  return vectorLength(Object(parseOutput(output)).embedding);
}

export function parseOutput(output: Entry<OutputDescription>): unknown {
  return parseJson(joinBytes(outputParts(output, 0)));
}

/** Returns the parts of an answer. They refer to the outputs, so a repeated input costs no memory. */
export function joinAnswer(
  list: InputList,
  envelope: Envelope,
  outputs: readonly Entry<OutputDescription>[],
  inputs: () => Bytes[],
): Bytes[] {
  const { columns } = outputs[0].description;
  let joined = columns ? [] : arrayParts(outputs, outputParts);
  if (columns) {
    const lists = columns.map(([name]) =>
      [name, arrayParts(outputs, (each) => [columnOf(each, name)])] as const
    );
    joined = objectParts(Object(envelope[list.outputs]), new Map(lists));
  }
  if (list.outputs === "" || envelope[BARE] === true) return joined;
  const filled = new Map([[list.outputs, joined]]);
  if (list.echo && envelope[list.echo] === true) {
    filled.set(list.echo, arrayParts(inputs(), (input) => [input]));
  }
  return objectParts(envelope, filled);
}

/** Returns the parts of an object, with the values of some fields replaced. */
function objectParts(object: Envelope, replaced: ReadonlyMap<string, Bytes[]>): Bytes[] {
  let parts: Bytes[] = [], text = "", separator = "{";
  for (const name of new Set([...Object.keys(object), ...replaced.keys()])) {
    const value = replaced.get(name);
    text += `${separator}${JSON.stringify(name)}:${value ? "" : JSON.stringify(object[name])}`;
    separator = ",";
    if (value) [parts, text] = [parts.concat([bytesOf(text)], value), ""];
  }
  parts.push(bytesOf(`${text}}`));
  return parts;
}

function outputParts({ description, body }: Entry<OutputDescription>, index: number): Bytes[] {
  const { indexAt } = description;
  if (!indexAt) return [body];
  const digits = indexDigits[index] ?? encoder.encode(`${index}`);
  if (index < indexDigits.length) indexDigits[index] = digits;
  return [body.subarray(0, indexAt), digits, body.subarray(indexAt)];
}

function columnOf({ description, body }: Entry<OutputDescription>, name: string): Bytes {
  const columns = description.columns!, index = columns.findIndex(([each]) => each === name);
  const start = columns.slice(0, index).reduce((sum, [, lengthBytes]) => sum + lengthBytes, 0);
  return body.subarray(start, start + columns[index][1]);
}
