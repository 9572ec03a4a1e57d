// Builds calls of HMATRIX and HROWS, and decodes a matrix.
import assert from "node:assert/strict";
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
