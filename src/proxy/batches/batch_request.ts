// Builds a request for some of a batch's inputs.
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { Span } from "../messages/json_spans.ts";

const encoder = new TextEncoder();
const [OPEN, COMMA, CLOSE] = ["[", ",", "]"].map((text) => encoder.encode(text));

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
