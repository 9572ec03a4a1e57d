// The stages of an aggregation pipeline. Each transforms one stream of rows into another.
//
// A stream yields null where the caller may pause. A stage that buffers rows yields null at least
// once every `ROWS_PER_PAUSE` rows of its output.
import { SearchError } from "../definition.ts";
import { TopK } from "../query/top_k.ts";
import type { Term } from "./expression.ts";
import type { Accumulator } from "./reducers.ts";
import { compareValues, isTrue, numberIn, type Row, textOf, type Value } from "./value.ts";

export type Flow = Generator<Row | null, void>;
export type Stage = (rows: Flow) => Flow;

const ROWS_PER_PAUSE = 64;
/** The most groups that one row can belong to. */
const GROUPS_PER_ROW_MAX = 10_000;

export function filter(term: Term): Stage {
  return function* (rows) {
    for (const row of rows) if (row === null || isTrue(term(row))) yield row;
  };
}

export function apply(term: Term, column: number): Stage {
  return function* (rows) {
    for (const row of rows) {
      if (row !== null) row[column] = term(row);
      yield row;
    }
  };
}

export interface SortColumn {
  readonly index: number;
  readonly isNumeric: boolean;
  readonly isDescending: boolean;
}

/** SORTBY and LIMIT. Without columns, keeps the input order. Missing values sort last. */
export function arrange(columns: readonly SortColumn[], offset: number, count: number): Stage {
  return function* (rows) {
    const flow = columns.length === 0 ? rows : sorted(rows, columns, offset + count);
    let at = 0;
    if (count === 0) return;
    for (const row of flow) {
      if (row === null) yield null;
      else if (at++ >= offset) {
        yield row;
        if (at === offset + count) return;
      }
    }
  };
}

interface Ranked {
  readonly row: Row;
  /** The input position, which keeps the sort stable. */
  readonly at: number;
}

function* sorted(rows: Flow, columns: readonly SortColumn[], count: number): Flow {
  const found = new TopK<Ranked>(
    count,
    (a, b) => compareRows(a.row, b.row, columns) || a.at - b.at,
  );
  let at = 0;
  for (const row of rows) {
    if (row === null) yield null;
    else found.add({ row, at: at++ });
  }
  for (const [i, { row }] of (yield* found.drain()).entries()) {
    yield row;
    if (i % ROWS_PER_PAUSE === 0) yield null;
  }
}

function compareRows(a: Row, b: Row, columns: readonly SortColumn[]): number {
  for (const { index, isNumeric, isDescending } of columns) {
    const first = sortValue(a[index], isNumeric), second = sortValue(b[index], isNumeric);
    if (first === null || second === null) {
      if (first !== second) return first === null ? 1 : -1;
      continue;
    }
    // Numbers sort before strings, which gives a total order for mixed columns.
    const order = typeof first === typeof second
      ? compareValues(first, second)
      : typeof first === "number"
      ? -1
      : 1;
    if (order !== 0) return isDescending ? -order : order;
  }
  return 0;
}

function sortValue(value: Value | undefined, isNumeric: boolean): Value {
  if (!isNumeric) return value ?? null;
  const number = numberIn(value);
  return number === number ? number : null;
}

/** GROUPBY. Yields a row per group: the grouping values, then the reducers' results. */
export function group(columns: readonly number[], reducers: readonly (() => Accumulator)[]): Stage {
  return function* (rows) {
    const groups = new Map<string, { readonly key: Row; readonly of: readonly Accumulator[] }>();
    const add = (key: Value[], row: Row) => {
      const name = key.map(encodeKeyPart).join("");
      let found = groups.get(name);
      if (found === undefined) {
        found = { key, of: reducers.map((create) => create()) };
        groups.set(name, found);
      }
      for (const each of found.of) each.add(row);
    };
    for (const row of rows) {
      if (row === null) yield null;
      else for (const key of keysOf(columns.map((index) => row[index] ?? null))) add(key, row);
    }
    let count = 0;
    for (const { key, of } of groups.values()) {
      yield [...key, ...of.map((each) => each.result())];
      if (++count % ROWS_PER_PAUSE === 0) yield null;
    }
  };
}

/**
 * Returns the keys of the groups that a row belongs to. A list, as from split(), puts the row in a
 * group for each element. Throws if there are too many combinations.
 */
function keysOf(values: readonly Value[]): Value[][] {
  const count = values.reduce<number>((all, value) => {
    return Array.isArray(value) && value.length > 0 ? all * value.length : all;
  }, 1);
  if (count > GROUPS_PER_ROW_MAX) {
    throw new SearchError(
      `ERR GROUPBY puts a row into more than ${GROUPS_PER_ROW_MAX} groups`,
    );
  }
  let keys: Value[][] = [[]];
  for (const value of values) {
    const each = Array.isArray(value) && value.length > 0 ? value as readonly Value[] : [value];
    keys = keys.flatMap((key) => each.map((one) => [...key, one]));
  }
  return keys;
}

/** Encodes a value with a length prefix, so that concatenated group keys are unambiguous. */
function encodeKeyPart(value: Value): string {
  if (value === null) return "-";
  const text = textOf(value);
  return `${text.length}:${text}`;
}
