// FT.AGGREGATE, and the pages of its cursors.
//
// A cursor is stored as lines of text, one for each remaining row. A line usually only identifies a
// document. Each page then reads its documents again, checks that they still match the query, and
// repeats the APPLY and FILTER steps. With several shard groups, a line identifies it by its key.
// A line holds a whole row only after GROUPBY.
//
// The reply starts with a count. If 100 rows reach `LIMIT 0 10`, it is 100 after SORTBY or GROUPBY
// or with WITHCOUNT, and otherwise 10. Each page of a cursor counts its own rows, except that the
// first has the total after GROUPBY or with WITHCOUNT.
import { latin1 } from "../../bytes/latin1.ts";
import type { Work } from "../../runtime/pacing.ts";
import { ALL_FIELDS, DocumentColumns, SCORE } from "../../search/aggregate/columns.ts";
import type { Flow, PartialRows } from "../../search/aggregate/stages.ts";
import { bytesOf, type Row, textOf as valueText } from "../../search/aggregate/value.ts";
import { type CursorOptions, type CursorState, CursorStore } from "../../search/cursor_store.ts";
import type { IndexDefinition } from "../../search/definition.ts";
import type { Hit, Hits, ListedDocument, SearchRequest } from "../../search/query/hit.ts";
import { IndexSnapshot } from "../../search/query/index_snapshot.ts";
import type { QueryBudget } from "../../search/query/query_budget.ts";
import { parseQuery } from "../../search/query/query_parser.ts";
import { SearchRun } from "../../search/query/search_run.ts";
import type { Finish } from "../context/context.ts";
import { ArgumentReader, fail, textOf } from "./argument_reader.ts";
import { orErrorReply } from "./index_access.ts";
import { type Cell, type NamedRow, Pipeline } from "./pipeline_arguments.ts";
import { QueryArguments, RESULTS_MAX } from "./query_arguments.ts";
import {
  forEach,
  type Found,
  type Listing,
  type Page,
  type QueryContext,
  type QueryPlan,
  type QueryResults,
} from "./query_plan.ts";
import { mapOf, type Tree } from "./search_replies.ts";
import { toBase64 } from "./shard_protocol.ts";

/** The defaults of RediSearch. The idle time is also the most that a client can ask for. */
const CURSOR_DEFAULTS: CursorOptions = { pageRows: 1000, idleMs: 300_000 };
/**
 * A page ends early when it takes this share of the query's memory budget, so that large documents
 * can be paged too.
 */
const PAGE_BUDGET_SHARE = 1 / 16;
/** The most documents that one page of a cursor requests from the shard groups. */
const DISTRIBUTED_PAGE_ROWS_MAX = 10_000;
const LINE_BYTES = 64;
const SLOTS_MOVED =
  "ERR the cursor's documents may have moved to another node: run the query again";

/** The first line of a cursor that lists documents. That of a cursor with whole rows is null. */
interface CursorHeader {
  readonly words: readonly string[];
  /** On a cluster node, the total of the slots' tenures when the query began. */
  readonly tenure?: number | undefined;
  /** Whether the documents are in several shard groups. */
  readonly isDistributed?: true;
}

/** The pages that are loaded before EXEC. Their cursors advance only when it writes the replies. */
export interface ReadAhead {
  /** The state that each cursor will have after these pages, by id. */
  readonly cursors: Map<number, CursorState>;
  bytes: number;
  /** Resolves when the last page is loaded. */
  loading: Promise<unknown>;
}

export function planAggregate(
  args: readonly Uint8Array[],
  definition: IndexDefinition,
  isDistributed = false,
): QueryPlan {
  return new Aggregation(args, definition, isDistributed);
}

/**
 * Returns the next page of a cursor, for FT.CURSOR READ. `count` is 0 for the cursor's page size.
 */
export function* readCursor(context: QueryContext, id: number, count: number): Work<Finish> {
  const { index, searches, budget } = context, store = new CursorStore(index);
  const cursor = store.open(id, searches.nowMs()), pageRows = count || cursor.pageRows;
  const [first] = store.lines(cursor, 0), header: CursorHeader | null = JSON.parse(first);
  budget.charge(first.length * 2);
  const aggregation = header && new Aggregation(header.words.map(bytesOf), index.definition, false);
  let { position } = cursor;
  const lines = store.lines(cursor, position).map((line) => (position += line.length + 1, line));
  yield* addPage(context, aggregation?.rowsOf(context, lines) ?? storedRows(lines), pageRows);
  if (header !== null && header.tenure !== context.slots?.tenureTotal()) fail(SLOTS_MOVED);
  const nextId = store.advance(cursor, position, pageRows, searches.nowMs());
  return context.results.finish(context.results.length, nextId);
}

/**
 * Returns the next page of a cursor over several shard groups, or null for any other cursor. `total`
 * replaces the number of rows in the reply.
 */
export function distributedPage(
  { index, searches }: Pick<QueryContext, "index" | "searches">,
  id: number,
  count: number,
  { total, ahead }: { readonly total?: number; readonly ahead?: ReadAhead } = {},
): Page | null {
  const store = new CursorStore(index),
    cursor = ahead?.cursors.get(id) ?? store.open(id, searches.nowMs());
  const [first] = store.lines(cursor, 0), header: CursorHeader | null = JSON.parse(first);
  if (header?.isDistributed !== true) return null;
  const pageRows = count || cursor.pageRows, args = header.words.map(bytesOf);
  const lines = store.lines(cursor, cursor.position)
    .take(Math.min(pageRows, DISTRIBUTED_PAGE_ROWS_MAX)).toArray();
  return {
    args,
    keys: lines.map(keyOfLine),
    isDivisible: true,
    *finish(hits, context) {
      let { position } = cursor;
      const read = hits.map((hit, i) => (position += lines[i].length + 1, hit));
      const aggregation = new Aggregation(args, index.definition, true);
      yield* addPage(context, aggregation.rowsOfLoaded(context, read, lines), pageRows);
      const { results, budget } = context;
      const advance = () => {
        const nextId = store.advance(cursor, position, pageRows, searches.nowMs());
        return results.finish(total ?? results.length, nextId);
      };
      if (ahead === undefined) return advance();
      budget.charge(ahead.bytes);
      ahead.bytes += results.bytes;
      ahead.cursors.set(id, { ...cursor, position, pageRows });
      return (reply) => orErrorReply(advance)(reply);
    },
  };
}

function keyOfLine(line: string): string {
  return line.split(" ")[0];
}

class Aggregation implements QueryPlan {
  readonly listing: Listing | undefined;
  readonly requests: readonly SearchRequest[];
  readonly timeoutMs: number;
  readonly #request: SearchRequest;
  readonly #pipeline: Pipeline;
  readonly #columns: DocumentColumns;
  readonly #cursor: CursorOptions | null = null;
  /**
   * The index of a hidden column whose text identifies each row's document, and is what the cursor
   * stores. It is −1 if the cursor stores whole rows.
   */
  readonly #lineColumn: number = -1;
  /** Whether the first page of a cursor reports the rows of all pages. */
  readonly #hasCount: boolean;

  constructor(
    readonly args: readonly Uint8Array[],
    definition: IndexDefinition,
    isDistributed: boolean,
  ) {
    const reader = new ArgumentReader(args, 3), options = new QueryArguments();
    const pipeline = this.#pipeline = new Pipeline(reader);
    let cursor: CursorOptions | null = null, addsScores = false;
    while (!reader.isDone) {
      const option = reader.option();
      if (option === "ADDSCORES") addsScores = true;
      else if (option === "WITHCURSOR") cursor = readCursorOptions(reader);
      else if (!pipeline.read(option) && !options.read(option, reader)) reader.failUnknown();
    }
    const query = parseQuery(textOf(args[2]), definition, options);
    const columns = new DocumentColumns(definition, query.vectors, options.dialect >= 3);
    if (addsScores) columns.load(SCORE);
    pipeline.compile(columns, options.hasCount);
    const request = this.#request = {
      query,
      order: null,
      count: Infinity,
      offset: 0,
      scorer: options.scorer,
      attributes: columns.attributes,
      readsAll: columns.has(ALL_FIELDS),
      returnsArrays: columns.hasArrays,
    };
    this.requests = [request];
    this.timeoutMs = options.timeoutMs;
    this.#columns = columns;
    this.#hasCount = options.hasCount || pipeline.seen.has("GROUPBY");
    this.#cursor = cursor && { ...cursor, language: options.language };
    if (pipeline.seen.has("GROUPBY") || cursor === null && !isDistributed) return;
    // Store the score by which the row was sorted, because scores change with every write.
    this.#lineColumn = columns.defineHidden(({ id, created, key, score }) =>
      (isDistributed ? toBase64(key) : `${id} ${created}`) + (columns.usesScore ? ` ${score}` : "")
    );
    const listed = { ...request, attributes: columns.usedAttributes, readsAll: false };
    if (isDistributed) {
      this.listing = {
        request: listed,
        isCursor: cursor !== null,
        choose: this.#choose.bind(this),
      };
    } else this.requests = [listed];
  }

  reduce({ flow }: Hits, budget: QueryBudget): PartialRows | null {
    // The steps of a KNN query apply to the nearest documents of all groups.
    if (this.#request.query.nearest !== null) return null;
    return this.#pipeline.runPartial(this.#columns.rowsOf(flow), budget);
  }

  #run({ flow, rows }: Found, budget: QueryBudget): Flow {
    if (rows !== undefined) return this.#pipeline.runMerge(rows, budget);
    return this.#pipeline.run(this.#columns.rowsOf(flow), budget);
  }

  *#choose(found: Found, context: QueryContext): Work<Page> {
    const { index, searches, budget } = context, { args } = this, cursor = this.#cursor;
    const rows = this.#run(found, budget);
    const lines = yield* this.#linesOf(rows, true, context), { total } = this.#pipeline;
    if (cursor === null) {
      const finish: Page["finish"] = (hits, context) =>
        replyRows(context, this.rowsOfLoaded(context, hits, lines), total);
      return { args, keys: lines.map(keyOfLine), isDivisible: false, finish };
    }
    const header: CursorHeader = { words: args.map(latin1), isDistributed: true };
    lines.unshift(JSON.stringify(header));
    const store = new CursorStore(index);
    const id = yield* store.create(lines, cursor, budget.totalBytes / 4, searches.nowMs);
    return distributedPage(context, id, 0, this.#hasCount ? { total } : {})!;
  }

  *#linesOf(
    rows: Iterable<Row | null>,
    listsDocuments: boolean,
    { budget }: QueryContext,
  ): Work<string[]> {
    const lines: string[] = [];
    yield* forEach(rows, (row) => {
      const line = listsDocuments
        ? valueText(row[this.#lineColumn])
        : JSON.stringify(this.#pipeline.named(row));
      budget.charge(LINE_BYTES + line.length);
      lines.push(line);
    });
    return lines;
  }

  *finish({ hits: [found], context }: QueryResults<unknown>): Work<Finish> {
    const { index, searches, budget, results } = context;
    const pipeline = this.#pipeline, cursor = this.#cursor;
    const listsDocuments = this.#lineColumn >= 0 && this.listing === undefined;
    const rows = this.#run(found, budget);
    if (cursor === null) {
      yield* forEach(rows, (row) => addRow(context, pipeline.named(row)));
      return results.finish(pipeline.total);
    }
    const header: CursorHeader | null = listsDocuments
      ? { words: this.args.map(latin1), tenure: context.slots?.tenureTotal() }
      : null;
    const lines = yield* this.#linesOf(rows, listsDocuments, context);
    let readCount = 0;
    const unread = lines.values().map((line) => (readCount++, line));
    const page = listsDocuments ? this.rowsOf(context, unread) : storedRows(unread);
    yield* addPage(context, page, cursor.pageRows);
    const count = this.#hasCount ? pipeline.total : results.length;
    if (readCount === lines.length) return results.finish(count, 0);
    lines.splice(0, readCount, JSON.stringify(header));
    const store = new CursorStore(index);
    const id = yield* store.create(lines, cursor, budget.totalBytes / 4, searches.nowMs);
    return results.finish(count, id);
  }

  /**
   * Yields the rows of the cursor's documents that still match. It does not read ahead in `lines`.
   */
  *rowsOf(
    { searches, index, budget }: QueryContext,
    lines: IteratorObject<string>,
  ): Generator<NamedRow | null, void> {
    const listed = lines.map((line): ListedDocument => {
      const [id, created, score] = line.split(" ").map(Number);
      return { id, created, score };
    });
    const snapshot = new IndexSnapshot(searches, index, budget);
    yield* this.#namedRows(new SearchRun(snapshot, { ...this.#request, listed }).flow, budget);
  }

  /** Like `rowsOf()`, for the hits that the shard groups have loaded, one for each line. */
  rowsOfLoaded(
    { budget }: QueryContext,
    hits: IteratorObject<Hit | null>,
    lines: readonly string[],
  ): Iterable<NamedRow | null> {
    const scored = hits.map((hit, i) => hit && { ...hit, score: Number(lines[i].split(" ")[1]) });
    return this.#namedRows(scored, budget);
  }

  *#namedRows(hits: Iterable<Hit | null>, budget: QueryBudget): Generator<NamedRow | null, void> {
    for (const row of this.#pipeline.runOnEachRow(this.#columns.rowsOf(hits), budget)) {
      yield row && this.#pipeline.named(row);
    }
  }
}

function* replyRows(
  context: QueryContext,
  rows: Iterable<NamedRow | null>,
  total: number,
): Work<Finish> {
  yield* forEach(rows, (row) => addRow(context, row));
  return context.results.finish(total);
}

function readCursorOptions(reader: ArgumentReader): CursorOptions {
  let { pageRows, idleMs } = CURSOR_DEFAULTS;
  for (;;) {
    if (reader.accept("COUNT")) pageRows = reader.integer(1, RESULTS_MAX);
    else if (reader.accept("MAXIDLE")) idleMs = Math.min(CURSOR_DEFAULTS.idleMs, reader.integer(1));
    else return { pageRows, idleMs };
  }
}

function storedRows(lines: IteratorObject<string>): Iterable<NamedRow> {
  return lines.map((line) => JSON.parse(line));
}

function addPage(context: QueryContext, rows: Iterable<NamedRow | null>, rowsMax: number): Work {
  const { results, budget } = context, bytesMax = budget.totalBytes * PAGE_BUDGET_SHARE;
  const isFull = () => results.length === rowsMax || results.bytes > bytesMax;
  return forEach(rows, (row) => addRow(context, row), isFull);
}

function addRow({ results }: QueryContext, row: NamedRow): void {
  const tree = rowTree(row);
  results.add(results.isResp3 ? mapOf({ extra_attributes: tree, values: [] }) : tree);
}

export function rowTree(row: NamedRow): Tree {
  return new Map(row.map(([name, value]) => [bytesOf(name), cellTree(value)]));
}

function cellTree(cell: Cell): Tree {
  return cell === null ? null : typeof cell === "string" ? bytesOf(cell) : cell.map(cellTree);
}
