// Takes the list of a request's inputs apart, and builds a request for some of them.
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import { asciiText } from "../../runtime/byte_text.ts";
import type { InputList } from "../apis/api.ts";
import type { Bytes } from "../body_source.ts";
import { elementsOf, type Span, typeOf } from "../json_spans.ts";
import { INPUTS_MAX } from "../proxy_limits.ts";

export interface Input extends Span {
  /** The label of a row, if it is part of the row's key. */
  label?: Span;
}

const encoder = new TextEncoder();
const [OPEN, COMMA, CLOSE] = ["[", ",", "]"].map((text) => encoder.encode(text));
/** The bytes of an array of token IDs: digits, commas and white space. */
const IN_TOKEN_LIST = new Uint8Array(256);
for (const byte of encoder.encode("0123456789, \t\r\n")) IN_TOKEN_LIST[byte] = 1;

/** Returns the inputs in the value at `list`, or null if it has an unknown form. */
export function inputsOf(body: Uint8Array, list: Span, kind: InputList["kind"]): Span[] | null {
  const isString = (span: Span) => typeOf(body, span) === "string";
  if (kind === "texts" && (isString(list) || isTokenList(body, list))) return [list];
  const inputs = elementsOf(body, list, INPUTS_MAX);
  if (inputs === null || inputs.length === 0) return null;
  const isUniform = kind !== "texts" || inputs.every(isString) ||
    inputs.every((each) => isTokenList(body, each));
  return isUniform ? inputs : null;
}

/**
 * Returns the elements of a data frame's index, or null unless there is one for each input. A model
 * may read a label, such as a customer's number, so each is attached to its input. The exception is
 * pandas' default index, 0 to n − 1, which a frame without an index also gets.
 */
export function labelsOf(body: Uint8Array, index: Span, inputs: readonly Input[]): Span[] | null {
  const labels = elementsOf(body, index, inputs.length);
  if (labels?.length !== inputs.length) return null;
  if (labels.every((label, i) => isText(body, label, `${i}`))) return labels;
  for (const [i, label] of labels.entries()) inputs[i].label = label;
  return labels;
}

function isText(body: Uint8Array, { start, end }: Span, text: string): boolean {
  return end - start === text.length && asciiText(body, start, end) === text;
}

function hasOnlyIntegers(body: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at++) if (!IN_TOKEN_LIST[body[at]]) return false;
  return true;
}

function isTokenList(body: Uint8Array, span: Span): boolean {
  if (typeOf(body, span) !== "array" || body[span.end - 1] !== CLOSE[0]) return false;
  return span.end - span.start > 2 && hasOnlyIntegers(body, span.start + 1, span.end - 1);
}

interface BatchRequest {
  readonly body: Bytes;
  readonly inputs: readonly Span[] | null;
  /** The elements of a data frame's `index`, one for each input. */
  readonly labels?: readonly Span[] | null | undefined;
}

/** Returns the request with only the inputs at these positions, which keep their bytes. */
export function partialBody(
  { body, inputs, labels }: BatchRequest,
  positions: readonly number[],
): Bytes {
  const lists = labels ? [inputs!, labels].sort((a, b) => a[0].start - b[0].start) : [inputs!];
  const parts: Bytes[] = [];
  let at = 0;
  for (const list of lists) {
    positions.forEach((position, i) => {
      const { start, end } = list[position];
      parts.push(i === 0 ? body.subarray(at, list[0].start) : COMMA, body.subarray(start, end));
    });
    at = list.at(-1)!.end;
  }
  parts.push(body.subarray(at));
  return joinBytes(parts);
}

/** Returns the parts of a JSON array with an element for each item. There must be at least one. */
export function arrayParts<Item>(
  items: readonly Item[],
  partsOf: (item: Item, index: number) => Bytes[],
): Bytes[] {
  const parts: Bytes[] = [];
  for (let i = 0; i < items.length; i++) {
    parts.push(i === 0 ? OPEN : COMMA);
    for (const part of partsOf(items[i], i)) parts.push(part);
  }
  parts.push(CLOSE);
  return parts;
}
