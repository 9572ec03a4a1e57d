// The columns that a table's `column=value` folders stand for.
//
// A folder's name has no type, so a column has the first type that all of its values fit.
import { unescape } from "node:querystring";
import {
  BOOLEAN,
  type Column,
  type ColumnType,
  constantColumn,
  DATE,
  INTEGER,
  STRING,
  TIMESTAMP,
} from "./column.ts";
import { integerCells } from "./exact_numbers.ts";
import type { Partition } from "./table_folder.ts";

const NULL_NAME = "__HIVE_DEFAULT_PARTITION__";
const DAY = /^\d{4}-\d\d-\d\d$/;
const TIME = /^(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d(?::?\d\d)?)?$/;

/** Each type, with a function that returns a value's cell, or null if it has another type. */
const PARSERS: readonly (readonly [ColumnType, (text: string) => string | null])[] = [
  [INTEGER, (text) => /^(?:0|-?[1-9]\d*)$/.test(text) ? text : null],
  [BOOLEAN, (text) => /^(?:true|false)$/.test(text) ? String(Number(text === "true")) : null],
  [DATE, (text) => DAY.test(text) ? secondsOf(`${text} 00:00:00`) : null],
  [TIMESTAMP, secondsOf],
  [STRING, (text) => text],
];

/** Returns the columns of each partition. */
export function partitionColumns(partitions: readonly Partition[]): Column[][] {
  const columns: Column[][] = partitions.map(() => []);
  for (const name of new Set(partitions.flatMap((partition) => [...partition.keys()]))) {
    const texts = partitions.map((partition) => {
      const escaped = partition.get(name) ?? NULL_NAME;
      return escaped === NULL_NAME ? null : unescape(escaped);
    });
    const [type, parse] = PARSERS.find(([, parse]) =>
      texts.every((text) => text === null || parse(text) !== null)
    )!;
    for (const [i, text] of texts.entries()) {
      columns[i].push(constantColumn(unescape(name), type, text === null ? null : parse(text)));
    }
  }
  return columns;
}

function secondsOf(text: string): string | null {
  const [, day, time, fraction = "", zone = "Z"] = TIME.exec(text) ?? [];
  const offset = zone.length === "+00".length ? `${zone}:00` : zone;
  const ms = Date.parse(`${day}T${time}${offset}`);
  if (Number.isNaN(ms)) return null;
  const nanoseconds = BigInt(ms) * 1_000_000n + BigInt(fraction.padEnd(9, "0"));
  return integerCells([nanoseconds], { digits: 9, isTrimmed: true }).textOf(0);
}
