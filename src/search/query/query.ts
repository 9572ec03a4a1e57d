// A parsed query. Fields are referred to by their position in the definition.
import { SEARCH_DIALECT_DEFAULT } from "../../limits.ts";
import type { VectorField } from "../definition.ts";

export type Filter =
  | { readonly kind: "all" }
  | {
    readonly kind: "and";
    readonly of: readonly Filter[];
    /** The most words that may lie between the matches, and whether their order matters. */
    readonly slop?: number | undefined;
    readonly isInOrder?: boolean | undefined;
  }
  | { readonly kind: "or"; readonly of: readonly Filter[] }
  /** An optional filter matches everything, and only adds to the score. */
  | { readonly kind: "not" | "optional"; readonly of: Filter }
  | { readonly kind: "weighted"; readonly of: Filter; readonly weight: number }
  | TermFilter
  | { readonly kind: "number"; readonly field: number; test(value: number): boolean }
  | {
    readonly kind: "geo";
    readonly field: number;
    test(longitude: number, latitude: number): boolean;
  }
  | { readonly kind: "missing"; readonly field: number }
  | { readonly kind: "range"; readonly vector: VectorQuery }
  | { readonly kind: "keys"; readonly keys: readonly Uint8Array[] };

/** Words or tags in any of the fields. */
export type TermFilter =
  & { readonly fields: readonly number[]; readonly text: string }
  & (
    /** The term itself, terms that have this stem, or terms that have this phonetic code. */
    | { readonly kind: "term" | "stem" | "sound" }
    /** Terms that start with the text and pass the test. */
    | { readonly kind: "pattern"; test(term: string): boolean }
  );

export interface VectorQuery {
  readonly field: VectorField;
  readonly fieldNumber: number;
  readonly values: Float64Array;
  /** KNN has a count, and a range query a radius. The unused limit is Infinity. */
  count: number;
  radius: number;
  /** The distance's name in replies, or null if replies omit the distance. */
  distanceName: string | null;
  /** EF_RUNTIME: the width of the HNSW search. */
  width?: number;
  /** EPSILON: the fraction by which an HNSW range search looks beyond its radius. */
  epsilon?: number;
  /** Whether the query forbids the HNSW graph, and so must scan. */
  isExact?: boolean;
}

export interface Query {
  readonly filter: Filter;
  readonly nearest: VectorQuery | null;
  /**
   * The KNN clause, if any, followed by the range filters. A hit's `distances` are in this order.
   */
  readonly vectors: readonly VectorQuery[];
}

/** The arguments of a command that change how its query is read. */
export class QueryOptions {
  readonly parameters = new Map<string, Uint8Array>();
  dialect: number = SEARCH_DIALECT_DEFAULT;
  /** Whether the dialect was chosen. Otherwise, a query that depends on it is rejected. */
  hasDialect = false;
  language: string | undefined;
  isVerbatim = false;
  keepsStopwords = false;
  /** The expansions of words: stems, phonetic codes or both. */
  expander: "default" | "sbstem" | "phonetic" | "none" = "default";
  slop: number | undefined;
  isInOrder: boolean | undefined;
  /** The fields given with INFIELDS, or null to search all TEXT fields. */
  textFields: readonly string[] | null = null;
  /** Further conditions, from INKEYS, FILTER and GEOFILTER. */
  readonly filters: Filter[] = [];
}

export const ALL: Filter = { kind: "all" };
/** The filter for a stop word. It matches nothing, and is dropped when combined with others. */
export const NOTHING: Filter = { kind: "or", of: [] };

export function allOf(filters: readonly Filter[]): Filter {
  const counted = filters.filter((each) => each !== NOTHING);
  const of = counted.filter((each) => each !== ALL);
  return of.length > 1 ? { kind: "and", of } : of[0] ?? counted[0] ?? NOTHING;
}

export function anyOf(filters: readonly Filter[]): Filter {
  const of = filters.filter((each) => each !== NOTHING);
  return of.length > 1 ? { kind: "or", of } : of[0] ?? NOTHING;
}

/** The filters that a filter consists of. */
export function partsOf(filter: Filter): readonly Filter[] {
  if (!("of" in filter)) return [];
  return filter.kind === "and" || filter.kind === "or" ? filter.of : [filter.of];
}
