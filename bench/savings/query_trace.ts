// The requests of a log of queries. The file's extension names its format.
import { parse } from "csv-parse/sync";
import { extname } from "node:path";
import { counted } from "../../src/config/counted.ts";
import { decodeText } from "../../src/config/typed_text.ts";
import type { TracedRequest } from "./trace.ts";

type Row = Record<string, unknown>;
type Warn = (text: string) => void;

const TIME_NAME = /^@?(?:time|timestamp|date|datetime|ts|created_at)$/i;
/** `Date.parse()` would also guess at forms such as 01/02/2026. */
const ISO_DATE = /^\d{4}-\d\d-\d\d/;
const TIMED_LINE = /^(\d{4}-\d\d-\d\d(?:[T ]\d\d:[\d:.]+(?:Z|[+-][\d:]+)?)?)[\t,; ](.*)$/;
const CSV_OPTIONS = { columns: true, trim: true, skip_empty_lines: true } as const;

const READERS: Readonly<Record<string, (text: string) => Row[]>> = {
  ".csv": (text) => parse(text, CSV_OPTIONS),
  ".tsv": (text) => parse(text, { ...CSV_OPTIONS, delimiter: "\t", quote: false }),
  ".json": (text) => JSON.parse(text).map(rowOf),
  ".jsonl": (text) => linesOf(text).map((line) => rowOf(JSON.parse(line))),
};

/**
 * Returns one request per query, ordered by time. `column` is a name such as `params.q`, or a number
 * from 1. `warn` gets each sign that the log may have been misread.
 */
export function queryTrace(path: string, column: string, warn: Warn): TracedRequest[] {
  try {
    const text = decodeText(Deno.readFileSync(path));
    if ("error" in text) throw new Error(text.error);
    const read = READERS[extname(path).toLowerCase()] ?? plainRows;
    return traceOf(read(text.ok), column, warn);
  } catch (cause) {
    throw new Error(`Cannot read the queries: ${(cause as Error).message}`, { cause });
  }
}

function linesOf(text: string): string[] {
  return text.split(/[\r\n]+/).filter((line) => line.trim() !== "");
}

function rowOf(item: unknown): Row {
  return typeof item === "object" ? { ...item } : { query: item };
}

function plainRows(text: string): Row[] {
  return linesOf(text).map((line) => {
    const [, time = "", query = line] = TIMED_LINE.exec(line) ?? [];
    return { query, time };
  });
}

function fieldOf(row: Row, column: string): unknown {
  if (column in row) return row[column];
  if (/^\d+$/.test(column)) return Object.values(row)[Number(column) - 1];
  return column.split(".").reduce((parent: unknown, name) => Object(parent)[name], row);
}

function traceOf(rows: readonly Row[], column: string, warn: Warn): TracedRequest[] {
  const names = Object.keys(rows[0] ?? {});
  if (rows.length > 0 && rows.every((row) => fieldOf(row, column) === undefined)) {
    throw new Error(`choose their column with --column: ${JSON.stringify(names)}`);
  }
  const timeName = names.find((name) => TIME_NAME.test(name));
  const times = rows.map((row) => timeName === undefined ? "" : `${row[timeName] ?? ""}`);
  const timesMs = times.map((time) => ISO_DATE.test(time) ? Date.parse(time) : NaN);
  const unread = times.filter((time, i) => time !== "" && Number.isNaN(timesMs[i]));
  if (unread.length > 0) {
    warn(
      `${JSON.stringify(unread[0])} is not a time such as 2026-03-01T10:00:00Z. The replay ` +
        `ignores the time of ${counted(unread.length, "row")}, so too few answers may expire.`,
    );
  }
  const trace: TracedRequest[] = [];
  // A query without a time has that of the query before it, or else the first.
  let atMs = timesMs.find(Number.isFinite) ?? 0;
  for (const [i, row] of rows.entries()) {
    const query = `${fieldOf(row, column) ?? ""}`;
    if (Number.isFinite(timesMs[i])) atMs = timesMs[i];
    if (query.trim() !== "") trace.push({ atMs, inputs: [query] });
  }
  if (trace.length > 0 && new Set(trace.map(({ inputs }) => inputs[0])).size === trace.length) {
    warn("no query repeats. If the log has further fields, save it as .csv with a header.");
  }
  return trace.sort((a, b) => a.atMs - b.atMs);
}
