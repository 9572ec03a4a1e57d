// Builds calls of HSETROWS, HMATRIX and HROWS, and decodes a matrix.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { plain, type Reply } from "../clients/reply_parser.ts";

export interface Matrix {
  readonly values: number[];
  readonly statuses: number[];
}

/** Returns `prefix` followed by each number below `count`. */
export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`);
}

export function hmatrix(
  keys: readonly string[],
  fields: readonly string[],
  format: string = "FP64 TEXT",
): string[] {
  return ["HMATRIX", `${keys.length}`, ...keys, ...format.split(" "), ...fieldList(fields)];
}

export function hrows(keys: readonly string[], fields: readonly string[]): string[] {
  return ["HROWS", `${keys.length}`, ...keys, ...fieldList(fields)];
}

export function fieldList(fields: readonly string[]): string[] {
  return ["FIELDS", `${fields.length}`, ...fields];
}

export function matrixOf(
  reply: Reply,
  Floats: typeof Float32Array | typeof Float64Array = Float64Array,
): Matrix {
  if (!Array.isArray(reply)) assert.fail(`no matrix: ${plain(reply)}`);
  const [rows, statuses] = reply as Uint8Array[];
  return { values: [...new Floats(new Uint8Array(rows).buffer)], statuses: [...statuses] };
}

export type ColumnType = "FP32" | "FP64" | "INT64" | "BYTES";
export type Cell = number | bigint | string | null;
export type Column = readonly [name: string, type: ColumnType, cells: readonly Cell[]];

function packed(type: ColumnType, cells: readonly Cell[]): string {
  const latin1 = ({ buffer }: ArrayBufferView): string => Buffer.from(buffer).toString("latin1");
  if (type === "FP32") return latin1(Float32Array.from(cells as number[]));
  if (type === "FP64") return latin1(Float64Array.from(cells as number[]));
  if (type === "INT64") return latin1(BigInt64Array.from(cells as bigint[]));
  return (cells as (string | null)[])
    .map((text) => latin1(Uint32Array.of(text?.length ?? 2 ** 32 - 1)) + (text ?? ""))
    .join("");
}

/** Returns the words of HSETROWS in Latin-1. */
export function hsetrows(
  keys: readonly string[],
  columns: readonly Column[],
  ...options: string[]
): string[] {
  const fields = columns.flatMap(([name, type, cells]) => [name, type, packed(type, cells)]);
  return ["HSETROWS", `${keys.length}`, ...keys, ...options, "FIELDS", `${columns.length}`]
    .concat(fields);
}

/** A float32 with a long text, which differs for each row and column. */
export function floatAt(row: number, column: number): number {
  return Math.fround(Math.sin(row * 1000 + column + 1) * 9);
}

/** Returns FP32 columns of `floatAt()`. */
export function floatColumns(names: readonly string[], rowCount: number): Column[] {
  return names.map((name, column) => [
    name,
    "FP32",
    Array.from({ length: rowCount }, (_, row) => floatAt(row, column)),
  ]);
}

/** Returns the values of `floatColumns()`, row by row. */
export function floatMatrix(rowCount: number, width: number): number[] {
  return Array.from({ length: rowCount * width }, (_, i) => floatAt(i / width | 0, i % width));
}
