// Search requests, their hits, and the ordering of results.
import type { Attribute } from "../definition.ts";
import type { Query } from "./query.ts";
import type { Scorer } from "./scorers.ts";

export interface Order {
  /**
   * What to sort by: the score, a field (by number), or the distance from one of the query's
   * vectors (by its index in `Query.vectors`).
   */
  readonly by: "score" | { readonly field: number } | { readonly vector: number };
  readonly isDescending: boolean;
}

export interface SearchRequest {
  readonly query: Query;
  /** The sort order, or null to stream the hits in the order in which they are found. */
  readonly order: Order | null;
  /** The number of hits wanted, which may be Infinity. */
  readonly count: number;
  /** The number of leading hits whose content is not read, because the reply skips them. */
  readonly offset: number;
  readonly scorer: Scorer;
  /** The score of every match if the query has no words. The default is the index's SCORE. */
  readonly wordlessScore?: number;
  /** The attributes to read from each document. */
  readonly attributes: readonly (Attribute | null)[];
  /** Whether to read the whole document too. */
  readonly readsAll: boolean;
  /** Dialect 3: JSON values are returned as an array of all matches. */
  readonly returnsArrays: boolean;
  /** For a cursor: only these documents are tested, in this order. */
  readonly listed?: Iterable<ListedDocument>;
}

export interface ListedDocument {
  readonly id: number;
  /** The document's creation sequence number. A later document with the same id has another. */
  readonly created?: number;
  /** The score saved with the cursor, if any. It replaces the document's current score. */
  readonly score?: number;
}

/** The memory of a hit, or of one of its values, in addition to its bytes. */
export const OBJECT_BYTES = 256;

/** The value by which a hit is sorted, or null if the document lacks the field. */
export type SortKey = number | string | null;

export interface Ranked {
  sortKey: SortKey;
  /** The document's creation sequence number. Older documents win ties. */
  readonly created: number;
}

export interface Hit extends Ranked {
  /** The document's id, which is valid only on the node that has the document. */
  readonly id: number;
  readonly key: Uint8Array;
  score: number;
  /** The exact distance from each of the query's vectors, or NaN if it is out of range. */
  readonly distances: readonly number[];
  /** The value of each attribute of the request. */
  values: readonly (Uint8Array | null)[];
  /** The whole document as alternating field names and values, if the request has `readsAll`. */
  all: readonly Uint8Array[];
}

export interface Hits {
  /** The stream of hits. It yields null wherever the caller may pause. */
  readonly flow: Generator<Hit | null, void>;
  /** The number of matches, once the flow has ended. */
  readonly total: number;
}

/** Returns a comparator by sort key. Missing values come last in either direction. */
export function comparing(
  { isDescending }: Pick<Order, "isDescending">,
): (a: Ranked, b: Ranked) => number {
  const sign = isDescending ? -1 : 1;
  return ({ sortKey: a, created: first }, { sortKey: b, created: second }) => {
    if (a === b) return first - second;
    if (a === null || b === null) return a === null ? 1 : -1;
    return a < b ? -sign : sign;
  };
}

export function byDistance(a: Hit, b: Hit): number {
  return a.distances[0] - b.distances[0] || a.created - b.created;
}

/** The memory that a hit takes. */
export function hitBytes({ key, sortKey, values, all }: Hit): number {
  let bytes = 2 * OBJECT_BYTES + key.length + sortKeyBytes(sortKey);
  for (const value of values) if (value !== null) bytes += OBJECT_BYTES + value.length;
  for (const value of all) bytes += OBJECT_BYTES + value.length;
  return bytes;
}

export function sortKeyBytes(key: SortKey): number {
  return typeof key === "string" ? key.length * 2 : 0;
}
