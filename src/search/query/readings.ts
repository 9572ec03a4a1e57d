// Compares the filters that two dialects make of the same query text.
import { type Filter, partsOf } from "./query.ts";

/**
 * Whether two readings of one text group its terms alike, and search them in the same fields. Both
 * have the same terms in the same order, so the terms' values need no comparison.
 */
export function isSameReading(a: Filter, b: Filter): boolean {
  if (labelOf(a) !== labelOf(b)) return false;
  const first = operandsOf(a);
  const second = operandsOf(b);
  return first.length === second.length && first.every((each, i) => isSameReading(each, second[i]));
}

/** Describes what a dialect can change in a filter, apart from its operands. */
function labelOf(filter: Filter): string {
  if ("fields" in filter) return `${filter.kind} ${filter.fields.toSorted()}`;
  if (filter.kind === "weighted") return `weighted ${filter.weight}`;
  if (filter.kind !== "and" || filter.slop === undefined) return filter.kind;
  return `and ${filter.slop} ${filter.isInOrder}`;
}

/** A filter's parts, without the nesting that has no meaning, as in `a (b c)` and `a | (b | c)`. */
function operandsOf(filter: Filter): readonly Filter[] {
  const { kind } = filter;
  if (kind !== "and" && kind !== "or") return partsOf(filter);
  return filter.of.flatMap((part) => labelOf(part) === kind ? operandsOf(part) : [part]);
}
