// FT.AGGREGATE, and the pages of its cursors.
import { ALL_FIELDS, bytesOf, DocumentColumns, SCORE } from "../../search/aggregate/columns.ts";
import { type CursorOptions, CursorStore } from "../../search/cursor_store.ts";
import type { IndexDefinition } from "../../search/definition.ts";
import type { Work } from "../../runtime/pacing.ts";
import { parseQuery } from "../../search/query/query_parser.ts";
import type { Finish } from "../context/context.ts";
import { ArgumentReader, textOf } from "./argument_reader.ts";
import { type Cell, type NamedRow, Pipeline } from "./pipeline_arguments.ts";
import { QueryArguments, RESULTS_MAX } from "./query_arguments.ts";
import { collect, type QueryPlan } from "./query_plan.ts";
import { mapOf, resultMap, type Tree, writeTree } from "./search_replies.ts";

/** The defaults of RediSearch. The idle time is also the most that a client can ask for. */
const CURSOR_DEFAULTS: CursorOptions = { pageRows: 1000, idleMs: 300_000 };

export function planAggregate(args: readonly Uint8Array[], definition: IndexDefinition): QueryPlan {
  const reader = new ArgumentReader(args, 3),
    options = new QueryArguments(),
    pipeline = new Pipeline(reader);
  let cursor: CursorOptions | null = null, addsScores = false;
  while (!reader.isDone) {
    const option = reader.option();
    if (option === "ADDSCORES") addsScores = true;
    else if (option === "WITHCURSOR") cursor = readCursorOptions(reader);
    else if (!pipeline.read(option) && !options.read(option, reader)) reader.failUnknown();
  }
  const query = parseQuery(textOf(args[2]), definition, options);
  const columns = new DocumentColumns(definition, query.vectors);
  if (addsScores) columns.load(SCORE);
  pipeline.compile(columns);
  return {
    requests: [{
      query,
      order: null,
      count: Infinity,
      offset: 0,
      scorer: options.scorer,
      attributes: columns.attributes,
      readsAll: columns.has(ALL_FIELDS),
      returnsArrays: options.dialect >= 3,
    }],
    timeoutMs: options.timeoutMs,
    *finish({ hits: [{ flow }], index, searches, isResp3 }) {
      const rows = yield* collect(pipeline.run((function* () {
        for (const hit of flow) yield hit === null ? null : columns.rowOf(hit);
      })()));
      if (cursor === null) return yield* replyRows(rows, null, isResp3);
      const rest = rows.splice(cursor.pageRows);
      const id = rest.length === 0
        ? 0
        : yield* new CursorStore(index).create(rest, cursor, searches.nowMs);
      return yield* replyRows(rows, id, isResp3);
    },
  };
}

function readCursorOptions(reader: ArgumentReader): CursorOptions {
  let { pageRows, idleMs } = CURSOR_DEFAULTS;
  for (;;) {
    if (reader.accept("COUNT")) pageRows = reader.integer(1, RESULTS_MAX);
    else if (reader.accept("MAXIDLE")) idleMs = Math.min(CURSOR_DEFAULTS.idleMs, reader.integer(1));
    else return { pageRows, idleMs };
  }
}

/** `cursorId` is null without WITHCURSOR. */
export function* replyRows(
  rows: readonly NamedRow[],
  cursorId: number | null,
  isResp3: boolean,
): Work<Finish> {
  const maps = yield* collect(rows.values().map(rowTree));
  const page = isResp3
    ? resultMap(maps.map((row) => mapOf({ extra_attributes: row, values: [] })), rows.length)
    : [rows.length, ...maps];
  return (reply) => writeTree(reply, cursorId === null ? page : [page, cursorId], isResp3);
}

export function rowTree(row: NamedRow): Tree {
  return new Map(row.map(([name, value]) => [bytesOf(name), cellTree(value)]));
}

function cellTree(cell: Cell): Tree {
  return cell === null ? null : typeof cell === "string" ? bytesOf(cell) : cell.map(cellTree);
}
