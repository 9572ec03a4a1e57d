// The field `index` in the results of a row rule. A server that sorts its results, as a reranker
// does, uses it to name each result's row. Such results cannot be paired with rows by position.
import { includesAscii } from "../../runtime/byte_text.ts";
import type { Bytes } from "../messages/body_source.ts";
import { membersOf, shortValue, type Span, wholeSpan } from "../messages/json_spans.ts";
import { INPUTS_MAX } from "../resources/proxy_limits.ts";
import type { Entry, OutputDescription, OutputLayout } from "../store/cache_entry.ts";

const OPEN_OBJECT = 123;
const QUOTED_NAME: Uint8Array = new TextEncoder().encode('"index"');

/** Returns a result's `index`, or null unless that could be a position in a batch. */
export function rowIndexOf(body: Bytes, { columns }: OutputLayout): number | null {
  const index = shortValue(body, columns ? indexColumn(columns) : indexMember(body));
  if (typeof index !== "number" || !Number.isInteger(index)) return null;
  return index >= 0 && index < INPUTS_MAX ? index : null;
}

/** Whether the indexes are 0 to n − 1, in any order. Sorted results may be in order by chance. */
export function isPermutation(indexes: readonly (number | null)[]): boolean {
  return indexes.every((index) => index !== null && index < indexes.length) &&
    new Set(indexes).size === indexes.length;
}

/** Whether a stored result may be another row's. Releases up to 0.5.0 did not check `index`. */
export function mayBeMispaired({ description, body }: Entry<OutputDescription>): boolean {
  return !description.isIndexChecked && rowIndexOf(body, description) !== null;
}

function indexMember(body: Bytes): Span | undefined {
  if (body[0] !== OPEN_OBJECT || !includesAscii(body, QUOTED_NAME)) return undefined;
  return membersOf(body, wholeSpan(body), INPUTS_MAX)?.findLast(({ name }) => name === "index");
}

function indexColumn(columns: NonNullable<OutputLayout["columns"]>): Span | undefined {
  let start = 0;
  for (const [name, lengthBytes] of columns) {
    if (name === "index") return { start, end: start + lengthBytes };
    start += lengthBytes;
  }
  return undefined;
}
