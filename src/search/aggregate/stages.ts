// The stages of an aggregation pipeline. Each transforms one stream of rows into another.
//
// A stream yields null where the caller may pause. A stage that buffers rows yields null at least
// once every `ROWS_PER_PAUSE` rows of its output.
import { SearchError } from "../definition.ts";
import type { QueryBudget } from "../query/query_budget.ts";
import { TopK } from "../query/top_k.ts";
import type { Term } from "./expression.ts";
import type { Accumulator, AccumulatorFactory } from "./reducers.ts";
import {
  compareValues,
  isTrue,
  numberIn,
  plainOf,
  type Row,
  textOf,
  type Value,
  valueBytes,
} from "./value.ts";

export type Flow = Generator<Row | null, void>;

export interface Stage {
  (rows: Flow, run: StageRun): Flow;
  /**
   * Set if the stage depends on more than one row. Each shard group can run `partial` on its own
   * rows, and `merge` turns their joined output into that of the stage.
   */
  readonly split?: { readonly partial: Stage; readonly merge: Stage };
}

/** The output of the stages that shard groups run. */
export interface PartialRows {
  readonly flow: Flow;
  /** Their `StageRun.omittedCount`, once the flow has ended. */
  readonly omittedCount: number;
}

/** What the stages of one run share. */
export interface StageRun {
  /** The query's memory budget, to which a stage charges the values that it creates or keeps. */
  readonly budget: QueryBudget;
  /** The number of rows that SORTBY and LIMIT have dropped since the last GROUPBY. */
  omittedCount: number;
}

const ROWS_PER_PAUSE = 64;
/** The most groups that one row can belong to. */
const GROUPS_PER_ROW_MAX = 10_000;
/** The bytes charged for a group or sorted row without its values, and for an empty accumulator. */
const ENTRY_BYTES = 192, ACCUMULATOR_BYTES = 512;

export function filter(term: Term): Stage {
  return function* (rows) {
    for (const row of rows) if (row === null || isTrue(term(row))) yield row;
  };
}

export function apply(term: Term, column: number): Stage {
  return function* (rows, { budget }) {
    for (const row of rows) {
      const bytes = row === null ? 0 : valueBytes(row[column] = term(row));
      budget.charge(bytes);
      yield row;
      budget.release(bytes);
    }
  };
}

export interface SortColumn {
  readonly index: number;
  readonly isNumeric: boolean;
  readonly isDescending: boolean;
}

/**
 * Creates the stage for SORTBY and LIMIT. Missing values sort last. Without columns it keeps the
 * input order, and stops reading once LIMIT is reached, unless `countsAll` is set.
 */
export function arrange(
  columns: readonly SortColumn[],
  offset: number,
  count: number,
  countsAll = false,
): Stage {
  const isExhaustive = countsAll || columns.length > 0, end = count === 0 ? 0 : offset + count;
  const from = (start: number): Stage =>
    function* (rows, run) {
      let at = 0;
      if (end === 0 && !isExhaustive) return;
      for (const row of columns.length === 0 ? rows : sorted(rows, columns, end, run)) {
        if (row === null || at++ >= start && at <= end) yield row;
        else if (isExhaustive) run.omittedCount++;
        if (at === end && !isExhaustive) return;
      }
    };
  return Object.assign(from(offset), { split: { partial: from(0), merge: from(offset) } });
}

interface Ranked {
  readonly row: Row;
  /** The input position, which keeps the sort stable. */
  readonly at: number;
}

function* sorted(rows: Flow, columns: readonly SortColumn[], count: number, run: StageRun): Flow {
  const found = new TopK<Ranked>(
    count,
    (a, b) => compareRows(a.row, b.row, columns) || a.at - b.at,
  );
  let at = 0;
  for (const row of rows) {
    if (row === null) {
      yield null;
      continue;
    }
    const dropped = found.add({ row, at: at++ });
    if (dropped !== undefined) run.omittedCount++;
    run.budget.charge(valueBytes(row) + (dropped ? -valueBytes(dropped.row) : ENTRY_BYTES));
  }
  // Release each row's budget as it is passed on, because the reply is charged for the row again.
  for (const left = (yield* found.drain()).reverse(); left.length > 0;) {
    const { row } = left.pop()!;
    run.budget.release(ENTRY_BYTES + valueBytes(row));
    yield row;
    if (left.length % ROWS_PER_PAUSE === 0) yield null;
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
  if (!isNumeric) return plainOf(value ?? null);
  const number = numberIn(value);
  return number === number ? number : null;
}

/** GROUPBY. Yields a row per group: the grouping values, then the reducers' results. */
export function group(columns: readonly number[], reducers: readonly AccumulatorFactory[]): Stage {
  const partial = grouping(columns, reducers, "partial"),
    merge = grouping(columns, reducers, "merge");
  return Object.assign(grouping(columns, reducers, "whole"), { split: { partial, merge } });
}

/** The rows from "partial" to "merge" have the reducers' states instead of their results. */
function grouping(
  columns: readonly number[],
  reducers: readonly AccumulatorFactory[],
  phase: "whole" | "partial" | "merge",
): Stage {
  return function* (rows, run) {
    const { budget } = run, groupBytes = ENTRY_BYTES + reducers.length * ACCUMULATOR_BYTES;
    const groups = new Map<string, { readonly key: Row; readonly of: readonly Accumulator[] }>();
    const add = (key: Value[], row: Row) => {
      const name = key.map(encodeKeyPart).join("");
      let found = groups.get(name);
      if (found === undefined) {
        budget.charge(groupBytes + name.length + valueBytes(key));
        found = { key, of: reducers.map((create) => create(budget)) };
        groups.set(name, found);
      }
      if (phase === "merge") found.of.forEach((each, i) => each.merge(row[key.length + i]!));
      else for (const each of found.of) each.add(row);
    };
    for (const row of rows) {
      if (row === null) yield null;
      else if (phase === "merge") add(row.slice(0, columns.length) as Value[], row);
      else for (const key of keysOf(columns.map((index) => row[index] ?? null))) add(key, row);
    }
    let count = run.omittedCount = 0;
    for (const { key, of } of groups.values()) {
      yield [...key, ...of.map((each) => phase === "partial" ? each.state() : each.result())];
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
    const each: readonly Value[] = !Array.isArray(value)
      ? [value]
      : value.length > 0
      ? value
      : [null];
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
