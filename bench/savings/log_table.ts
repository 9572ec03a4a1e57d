// A log of queries as a table: CSV with any usual separator, JSON Lines, or a JSON array.
import { CsvError, parse } from "csv-parse/sync";
import { isTime, startsWithTime, withDecimalPoints } from "./log_time.ts";

export interface LogTable {
  /** Empty if the table has no header. */
  readonly names: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

export const QUERY_NAME: RegExp =
  /^(?:(?:search|user)[ _-]?)?(?:query|queries|q|search|terms?|text|prompt|input|question)$/i;
export const TIME_NAME: RegExp =
  /^[@_]?(?:\w*[ _]?(?:timestamp|datetime)|time|date|ts|created_at)$/i;
const DELIMITERS: readonly string[] = ["\t", ";", ",", "|"];
/** Exports may have a title above the header. */
const HEAD_LINES_MAX = 10;

/** Returns null if the log is no table. `column` is the value of `--column`. */
export function tableOf(log: string, column: string | undefined): LogTable | null {
  const lines = withDecimalPoints(log).split("\n");
  if (/^\s*\{\s*"/.test(log)) return jsonTable(jsonLines(lines));
  if (/^\s*\[\s*(?:\{\s*)?"/.test(log)) return jsonTable(jsonArray(log));
  const isName = (field: string): boolean =>
    QUERY_NAME.test(field) || TIME_NAME.test(field) || field === column && !/^\d+$/.test(field);
  for (const [index, line] of lines.slice(0, HEAD_LINES_MAX).entries()) {
    for (const delimiter of DELIMITERS) {
      const fields = line.split(delimiter).map((field) => field.replaceAll('"', "").trim());
      if (fields.length < 2) continue;
      const hasTime = fields.some((field) => isTime(field) || startsWithTime(field));
      if (!hasTime && fields.some(isName)) {
        const rows = rowsFrom(lines.slice(index), delimiter, true);
        if (rows !== null) {
          return { names: rows[0].map((name) => name.trim()), rows: rows.slice(1) };
        }
        if (fields.length === 2 || !fields.some((field) => TIME_NAME.test(field))) continue;
        // Either the digits after the seconds are a column, or the parser names the faulty line.
        const options = { delimiter, from_line: index + 1, skip_empty_lines: true };
        return { names: fields, rows: parse(log, options).slice(1) };
      }
      if (!hasTime && column === undefined) continue;
      const table = tableWithoutKnownNames(lines, index, delimiter);
      if (table !== null) return table;
    }
    // A table that began below this line would lose it.
    if (startsWithTime(line)) break;
  }
  const name = lines[0].replaceAll('"', "").trim();
  if (!/^quer(?:y|ies)$/i.test(name) && name !== column) return null;
  return { names: [name], rows: (rowsOf(log, "\0") ?? lines.map((line) => [line])).slice(1) };
}

/** Returns the rows from the line at `index`, if nothing but a header precedes them. */
function tableWithoutKnownNames(
  lines: readonly string[],
  index: number,
  delimiter: string,
): LogTable | null {
  // In a plain log with tabs, quotes belong to the query.
  const rows = rowsFrom(lines.slice(index), delimiter, delimiter !== "\t");
  const above = rowsOf(lines.slice(0, index).join("\n"), delimiter);
  if (rows === null || above === null || above.length > 1) return null;
  if (above.length === 0) {
    const hasHeader = rows.length > 1 && !rows[0].some(isTime) &&
      rows.slice(1).every((row) => row.some(isTime));
    return hasHeader ? { names: rows[0], rows: rows.slice(1) } : { names: [], rows };
  }
  return above[0].length === rows[0]?.length ? { names: above[0], rows } : null;
}

/** Takes quotes literally if they do not follow CSV's rules, unless the first field has them. */
function rowsFrom(
  lines: readonly string[],
  delimiter: string,
  mayHaveQuotes: boolean,
): string[][] | null {
  const text = lines.join("\n");
  if (text.startsWith('"')) return rowsOf(text, delimiter);
  return rowsOf(text, delimiter, mayHaveQuotes) ?? rowsOf(text, delimiter, false);
}

/** Returns null if a quote is misplaced, or if the rows differ in length. */
function rowsOf(text: string, delimiter: string, hasQuotes: boolean = true): string[][] | null {
  try {
    const rows: string[][] = parse(text, {
      delimiter,
      quote: hasQuotes,
      ltrim: hasQuotes && delimiter !== "\t",
      relax_column_count: true,
      skip_records_with_empty_values: true,
    });
    return rows.every((row) => row.length === rows[0].length) ? rows : null;
  } catch (error) {
    if (error instanceof CsvError) return null;
    throw error;
  }
}

function jsonArray(log: string): Record<string, unknown>[] {
  return JSON.parse(log).map((item: unknown) =>
    typeof item === "object" ? { ...item } : { query: item }
  );
}

function jsonLines(lines: readonly string[]): Record<string, unknown>[] {
  return lines.flatMap((line, index): Record<string, unknown>[] => {
    try {
      return line.trim() === "" ? [] : [{ ...JSON.parse(line) }];
    } catch (cause) {
      throw new Error(`line ${index + 1} is not JSON`, { cause });
    }
  });
}

function jsonTable(records: readonly Record<string, unknown>[]): LogTable {
  const flat = records.map((record) => new Map(fieldsOf(record)));
  const names = [...new Set(flat.flatMap((fields) => [...fields.keys()]))];
  return { names, rows: flat.map((fields) => names.map((name) => fields.get(name) ?? "")) };
}

/** Nested fields get names such as `params.q`. */
function fieldsOf(record: object, prefix: string = ""): [name: string, text: string][] {
  return Object.entries(record).flatMap(([key, value]): [string, string][] => {
    const name = prefix + key;
    if (typeof value !== "object" || value === null) return [[name, `${value ?? ""}`]];
    return Array.isArray(value) ? [[name, JSON.stringify(value)]] : fieldsOf(value, `${name}.`);
  });
}
