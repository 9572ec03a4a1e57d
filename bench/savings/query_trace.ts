// The requests of a log of queries, which is a table or has one query per line.
import { textOf } from "./file_text.ts";
import { type LogTable, QUERY_NAME, tableOf, TIME_NAME } from "./log_table.ts";
import {
  isTime,
  lacksDate,
  parseTime,
  startsWithTime,
  TIME,
  withDecimalPoints,
} from "./log_time.ts";
import type { TracedRequest } from "./trace.ts";

interface LoggedQuery {
  /** Empty if the query has no time. */
  readonly time: string;
  readonly query: string;
}

const SEPARATED_LINE = new RegExp(String.raw`^(${TIME})[\t,;|](.*)$`, "s");
const SPACED_LINE = new RegExp(String.raw`^\[?(${TIME})\]?(?:[\t ]+(?:[-|] )?|$)(.*)$`, "s");

/** Returns one request per query, ordered by time. `column` is a name, or a number from 1. */
export function queryTrace(file: Uint8Array, column?: string): TracedRequest[] {
  try {
    return traceOf(queriesOf(file, column));
  } catch (cause) {
    throw new Error(`Cannot read the queries: ${(cause as Error).message}`, { cause });
  }
}

function queriesOf(file: Uint8Array, column: string | undefined): LoggedQuery[] {
  const text = textOf(file);
  if (text === null) throw new Error("the file is not text");
  const table = tableOf(text, column);
  if (table !== null) return tableQueries(table, column);
  if (column === undefined) return lineQueries(withDecimalPoints(text));
  throw new Error("--column needs rows with the same number of fields, and matching quotes");
}

function traceOf(queries: readonly LoggedQuery[]): TracedRequest[] {
  const trace: TracedRequest[] = [];
  // A query without a date has the time of the query before it, or else the first.
  let atMs = parseTime(queries.find(({ time }) => !lacksDate(time))?.time ?? "1970-01-01");
  for (const { time, query } of queries) {
    if (!lacksDate(time)) atMs = parseTime(time);
    if (query.trim() !== "") trace.push({ atMs, inputs: [query] });
  }
  return trace.sort((a, b) => a.atMs - b.atMs);
}

function lineQueries(log: string): LoggedQuery[] {
  const lines = log.split("\n").filter((line) => line.trim() !== "");
  const names = lines[0]?.split(/[\t,;|] */) ?? [];
  if (names.length === 2 && TIME_NAME.test(names[0]) && QUERY_NAME.test(names[1])) lines.shift();
  // A query may itself begin with a date and a space.
  const isSpaced = lines.filter((line) => SPACED_LINE.test(line)).length > lines.length / 2;
  return lines.map((line) => {
    const match = SEPARATED_LINE.exec(line) ?? (isSpaced ? SPACED_LINE.exec(line) : null);
    return { time: match?.[1] ?? "", query: match?.[2] ?? line };
  });
}

function tableQueries(table: LogTable, column: string | undefined): LoggedQuery[] {
  const { names, rows } = table;
  if (rows.length === 0) return [];
  const columns = [...rows[0].keys()].filter((i) =>
    QUERY_NAME.test(names[i] ?? "") || rows.some((row) => row[i].trim() !== "")
  );
  const timeIndex =
    columns.find((i) =>
      isTime(rows[0][i]) && startsWithTime(rows[0][i]) && !lacksDate(rows[0][i])
    ) ??
      columns.find((i) => TIME_NAME.test(names[i] ?? "")) ??
      columns.find((i) => names.length === 0 && isTime(rows[0][i])) ??
      columns.find((i) => rows.every((row) => startsWithTime(row[i])));
  const index = queryIndex(table, columns.filter((i) => i !== timeIndex), column);
  return rows.map((row) => ({
    time: timeIndex === undefined ? "" : row[timeIndex].trim(),
    query: row[index],
  }));
}

function queryIndex(
  { names, rows }: LogTable,
  candidates: readonly number[],
  column: string | undefined,
): number {
  const matches = candidates.filter((i) =>
    column === undefined
      ? candidates.length === 1 || QUERY_NAME.test(names[i] ?? "")
      : column === names[i] || column === `${i + 1}`
  );
  if (matches.length === 1) return matches[0];
  const choices = candidates.map((i) => `${i + 1} for ${JSON.stringify(names[i] ?? rows[0][i])}`);
  throw new Error(`choose their column with --column: ${choices.join(", ") || "all are empty"}`);
}
