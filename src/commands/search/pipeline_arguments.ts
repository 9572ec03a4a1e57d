// The steps of FT.AGGREGATE and FT.HYBRID. They run in the order in which they are written, and
// refer to the columns of the steps before them. Names, expressions and values are Latin-1 strings,
// with one character for each byte.
import { latin1 } from "../../bytes/latin1.ts";
import { ALL_FIELDS, Columns, type DocumentColumns } from "../../search/aggregate/columns.ts";
import { parseExpression, type Term, type ValueQuota } from "../../search/aggregate/expression.ts";
import { readReducer } from "../../search/aggregate/reducers.ts";
import {
  apply,
  arrange,
  filter,
  type Flow,
  group,
  type PartialRows,
  type SortColumn,
  type Stage,
} from "../../search/aggregate/stages.ts";
import { JsonValue, numberText, type Row, type Value } from "../../search/aggregate/value.ts";
import type { QueryBudget } from "../../search/query/query_budget.ts";
import { type ArgumentReader, fail } from "./argument_reader.ts";
import { readLimit, RESULTS_MAX } from "./query_arguments.ts";

/** As in RediSearch, a sort keeps this many rows unless MAX or LIMIT says otherwise. */
const DEFAULT_SORTED_ROWS = 10;
const STEPS_MAX = 100;
/** The most operands of all steps. Parsing neither yields nor counts toward the query's memory. */
const VALUES_MAX = 100_000;

/** A value in a reply, with one character for each byte. */
export type Cell = null | string | readonly Cell[];
export type NamedRow = readonly (readonly [name: string, value: Cell])[];

/** One step that sorts and limits rows. Adjacent SORTBY and LIMIT options are combined into one. */
interface SortAndLimit {
  sortBy: readonly SortColumn[];
  sortedMax: number;
  limit: { readonly offset: number; readonly count: number } | null;
}

export class Pipeline {
  /** The options that have been read. */
  readonly seen = new Set<string>();
  /**
   * After a run: the number of result rows, including the rows that SORTBY and LIMIT have only
   * counted.
   */
  total = 0;
  /**
   * The functions that compile the steps. They run once all arguments have been read, because
   * PARAMS may come last.
   */
  readonly #steps: (() => void)[] = [];
  readonly #stages: Stage[] = [];
  /** The stages of APPLY and FILTER. */
  readonly #rowStages: Stage[] = [];
  readonly #quota: ValueQuota = { countMax: VALUES_MAX, count: 0 };
  #names: readonly string[] = [];
  #countsAll = false;
  #documentColumns!: DocumentColumns;
  #columns!: Columns;
  #sortAndLimit: SortAndLimit | null = null;
  /**
   * The latest SORTBY stage if it has no limit and no GROUPBY follows it. A later LIMIT applies to
   * it.
   */
  #unlimitedSort: { readonly index: number; readonly sortBy: readonly SortColumn[] } | null = null;

  constructor(readonly reader: ArgumentReader) {}

  /** Parses the arguments of a step, such as GROUPBY. Returns false if `option` is not a step. */
  read(option: string): boolean {
    const step = this.#step(option);
    if (step === null) return false;
    if (this.#steps.push(step) > STEPS_MAX) {
      fail(`ERR an aggregation can have at most ${STEPS_MAX} steps`);
    }
    this.seen.add(option);
    return true;
  }

  /** Compiles the steps. With `countsAll`, `total` also counts the rows that LIMIT drops. */
  compile(columns: DocumentColumns, countsAll: boolean): void {
    this.#columns = this.#documentColumns = columns;
    this.#countsAll = countsAll;
    for (const step of this.#steps) step();
    this.#endSortAndLimit();
    this.#names = this.#columns.names;
  }

  *run(rows: Flow, budget: QueryBudget, stages: readonly Stage[] = this.#stages): Flow {
    const run = { budget, omittedCount: 0 };
    this.total = 0;
    for (const row of stages.reduce((flow, stage) => stage(flow, run), rows)) {
      if (row !== null) this.total++;
      yield row;
    }
    this.total += run.omittedCount;
  }

  /** Runs a shard group's part: the steps up to and including the first SORTBY, LIMIT or GROUPBY. */
  runPartial(rows: Flow, budget: QueryBudget): PartialRows {
    const run = { budget, omittedCount: 0, flow: rows };
    for (const stage of this.#stages) {
      run.flow = (stage.split?.partial ?? stage)(run.flow, run);
      if (stage.split !== undefined) break;
    }
    return run;
  }

  /** Runs the rest of the steps on the joined results of `runPartial()`. */
  runMerge({ flow, omittedCount }: PartialRows, budget: QueryBudget): Flow {
    const stages = this.#stages, at = stages.findIndex(({ split }) => split !== undefined);
    const merge: Stage = function* (rows, run) {
      run.omittedCount = omittedCount;
      yield* stages[at].split!.merge(rows, run);
    };
    return this.run(flow, budget, at < 0 ? [] : [merge, ...stages.slice(at + 1)]);
  }

  /** Runs only APPLY and FILTER, on rows that an earlier run has sorted and limited. */
  runOnEachRow(rows: Flow, budget: QueryBudget): Flow {
    return this.#rowStages.reduce((flow, stage) => stage(flow, { budget, omittedCount: 0 }), rows);
  }

  /**
   * Returns a row as name-value pairs. Fields from LOAD * that have no column of their own come
   * last.
   */
  named(row: Row): NamedRow {
    const names = this.#names, pairs: [string, Cell][] = [];
    names.forEach((name, column) => {
      const value = row[column];
      if (value !== undefined && name !== ALL_FIELDS) pairs.push([name, cellOf(value)]);
    });
    const all = row[names.indexOf(ALL_FIELDS)];
    for (let i = 0; Array.isArray(all) && i < all.length; i += 2) {
      if (!this.#columns.has(all[i]) || all[i] === ALL_FIELDS) pairs.push([all[i], all[i + 1]]);
    }
    return pairs;
  }

  #step(option: string): (() => void) | null {
    const { reader } = this;
    switch (option) {
      case "LOAD":
        return this.#load();
      case "GROUPBY":
        return this.#groupBy();
      case "SORTBY":
        return this.#sortBy();
      case "LIMIT": {
        const limit = readLimit(reader);
        return () => this.#limit(limit);
      }
      case "APPLY": {
        const text = this.#word(), name = reader.accept("AS") ? this.#word() : text;
        return () => {
          const term = this.#expression(text);
          this.#addRowStage(apply(term, this.#columns.add(name)));
        };
      }
      case "FILTER": {
        const text = this.#word();
        return () => this.#addRowStage(filter(this.#expression(text)));
      }
      default:
        return null;
    }
  }

  #expression(text: string): Term {
    return parseExpression(text, (name) => this.#columns.find(name), this.#quota);
  }

  /** Parses the arguments of LOAD: `*` or `count name [AS name] ...`. */
  #load(): () => void {
    const names: [name: string, as: string][] = [], isAll = this.reader.accept("*");
    if (!isAll && !/^\d*$/.test(this.reader.next)) {
      fail("ERR Bad arguments for LOAD: Expected number of fields or `*`");
    }
    const words = isAll ? [] : this.#list();
    for (let i = 0; i < words.length; i++) {
      const name = words[i].replace(/^@/, ""), isRenamed = words[i + 1]?.toUpperCase() === "AS";
      if (isRenamed && i + 2 >= words.length) fail("ERR Bad arguments for LOAD: AS needs a name");
      names.push([name, isRenamed ? words[i += 2] : name]);
    }
    return () => {
      if (this.#columns !== this.#documentColumns) fail("ERR LOAD cannot be applied after GROUPBY");
      for (const [name, as] of names) this.#documentColumns.load(name, as);
      if (isAll) this.#documentColumns.loadAll();
    };
  }

  /** Parses GROUPBY's `count @name ... [REDUCE function count argument ... [AS name]] ...`. */
  #groupBy(): () => void {
    const { reader } = this, names = this.#list().map((word) => columnName(word, "GROUPBY"));
    const reducers: { name: string; words: string[]; as: string }[] = [];
    while (reader.accept("REDUCE")) {
      const name = reader.option(), words = this.#list();
      const generated = `__generated_alias${name}${words.join(",").replaceAll("@", "")}`
        .toLowerCase();
      reducers.push({ name, words, as: reader.accept("AS") ? this.#word() : generated });
    }
    return () => {
      const before = this.#columns, after = new Columns();
      const keys = names.map((name) => before.find(name));
      const create = reducers.map(({ name, words }) =>
        readReducer(name, words, (each) => before.find(each))
      );
      this.#add(group(keys.map(({ index }) => index), create));
      this.#unlimitedSort = null;
      names.forEach((name, i) => after.add(name, keys[i].isNumeric));
      for (const { name, words, as } of reducers) {
        const keepsType = /^FIRST_VALUE$/i.test(name) &&
          before.find(words[0].replace(/^@/, "")).isNumeric;
        after.add(as, keepsType || /^M(?:IN|AX)$/i.test(name));
      }
      const repeated = [...names, ...reducers.map(({ as }) => as)]
        .find((name, i) => after.find(name).index !== i);
      if (repeated !== undefined) fail(`ERR Property \`${repeated}\` specified more than once`);
      // GROUPBY builds all groups anyway, so counting them costs nothing.
      this.#countsAll = true;
      this.#columns = after;
    };
  }

  /**
   * Parses SORTBY's `count @name [ASC | DESC] ... [MAX count]`. Some clients include MAX in the
   * count.
   */
  #sortBy(): () => void {
    const words = this.#list(), sortBy: { name: string; isDescending: boolean }[] = [];
    if (words.at(-2)?.toUpperCase() === "MAX") this.reader.at -= words.splice(-2).length;
    for (let i = 0; i < words.length; i++) {
      const direction = words[i + 1]?.toUpperCase();
      sortBy.push({ name: columnName(words[i], "SORTBY"), isDescending: direction === "DESC" });
      if (direction === "ASC" || direction === "DESC") i++;
    }
    const sortedMax = this.reader.accept("MAX") ? this.reader.integer(0, RESULTS_MAX) : 0;
    return () => {
      const columns = sortBy.map(({ name, isDescending }) => ({
        ...this.#columns.find(name),
        isDescending,
      }));
      const before = this.#sortAndLimit;
      if (before?.sortBy.length && (before.limit !== null || before.sortedMax > 0)) {
        this.#endSortAndLimit();
      }
      Object.assign(this.#pendingSortAndLimit(), { sortBy: columns, sortedMax });
    };
  }

  /**
   * As in Redis, LIMIT applies at an earlier SORTBY that has no limit, unless a GROUPBY lies
   * between them. Of two adjacent LIMITs, the last counts.
   */
  #limit(limit: NonNullable<SortAndLimit["limit"]>): void {
    const sort = this.#sortAndLimit === null ? this.#unlimitedSort : null;
    if (sort === null) this.#pendingSortAndLimit().limit = limit;
    else {
      this.#stages[sort.index] = arrange(
        sort.sortBy,
        limit.offset,
        limit.count,
        this.#countsAll,
      );
    }
    this.#unlimitedSort = null;
  }

  #pendingSortAndLimit(): SortAndLimit {
    return this.#sortAndLimit ??= { sortBy: [], sortedMax: 0, limit: null };
  }

  #endSortAndLimit(): void {
    if (this.#sortAndLimit === null) return;
    const { sortBy, sortedMax, limit } = this.#sortAndLimit;
    const countMax = sortedMax || (sortBy.length > 0 ? DEFAULT_SORTED_ROWS : Infinity);
    const { offset, count } = limit ?? { offset: 0, count: countMax };
    const isUnlimited = limit === null && sortedMax === 0;
    this.#unlimitedSort = isUnlimited ? { index: this.#stages.length, sortBy } : null;
    this.#stages.push(arrange(sortBy, offset, count, this.#countsAll));
    this.#sortAndLimit = null;
  }

  #add(stage: Stage): void {
    this.#endSortAndLimit();
    this.#stages.push(stage);
  }

  #addRowStage(stage: Stage): void {
    this.#add(stage);
    this.#rowStages.push(stage);
  }

  #list(): string[] {
    return this.reader.list().map((each) => latin1(each));
  }

  #word(): string {
    return latin1(this.reader.bytes());
  }
}

function columnName(word: string, step: string): string {
  if (word[0] === "@") return word.slice(1);
  return fail(
    `ERR Bad arguments for ${step}: Unknown property \`${word}\`. Did you mean \`@${word}\`?`,
  );
}

function cellOf(value: Value): Cell {
  if (typeof value === "number") return numberText(value);
  if (value instanceof JsonValue) return value.shown;
  return value === null || typeof value === "string" ? value : value.map(cellOf);
}
