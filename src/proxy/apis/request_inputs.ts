// Takes the list of a request's inputs apart.
import { asciiText } from "../../runtime/byte_text.ts";
import { elementsOf, type Span, typeOf } from "../messages/json_spans.ts";
import { INPUTS_MAX } from "../resources/proxy_limits.ts";
import type { InputList } from "./api.ts";

export interface Input extends Span {
  /** The label of a row, if it is part of the row's key. */
  label?: Span;
}

const CLOSE_ARRAY = 93;
/** The bytes of an array of token IDs: digits, commas and white space. */
const IN_TOKEN_LIST = new Uint8Array(256);
for (const byte of new TextEncoder().encode("0123456789, \t\r\n")) IN_TOKEN_LIST[byte] = 1;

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
  if (typeOf(body, span) !== "array" || body[span.end - 1] !== CLOSE_ARRAY) return false;
  return span.end - span.start > 2 && hasOnlyIntegers(body, span.start + 1, span.end - 1);
}
