// The JSON form of a block of rows.
//
//   "names":["age","city"],"omittedNames":0,"rows":[{"key":"u:1","expiresAtMs":0,"values":[{"fp32":"0.5"},null]}]
//
// A value is text, {"base64":"..."}, a float as {"fp32":text} or {"fp64":text}, or null if it is
// absent. A row may also have `"merges":true`, its fields' positions in `order`, and their expiry
// times in `fieldsExpireAtMs`.
import { CellFields } from "../../bytes/cell_fields.ts";
import { readDecimalFeature } from "../../bytes/decimal_feature.ts";
import { FLOAT_TEXT_BYTES_MAX, writeFloatText } from "../../bytes/float_text.ts";
import { latin1 } from "../../bytes/latin1.ts";
import { dataViewOf } from "../../bytes/pooled_arrays.ts";
import { RowBuilder } from "../../bytes/row_builder.ts";
import * as C from "../../bytes/row_cells.ts";
import { BlockReader } from "../encoding/block_reader.ts";
import type { BlockEffect } from "../encoding/block_rows.ts";
import { BlockWriter } from "../encoding/block_writer.ts";
import type { EffectWriter } from "../encoding/effect_writer.ts";
import { bytesOf, integerInRange, writeBytes } from "./line_values.ts";

const ROW_MEMBERS = ["key", "expiresAtMs", "merges", "values", "order", "fieldsExpireAtMs"];
const BAD_VALUE =
  `a value is neither text, {"base64":"..."}, {"fp32":"..."}, {"fp64":"..."} nor null`;

const block = new BlockReader();
const fields = new CellFields();
const builder = new RowBuilder();
const text = new Uint8Array(FLOAT_TEXT_BYTES_MAX);

interface Value {
  readonly bytes: Uint8Array;
  readonly isFloat: boolean;
}

export function writeBlock(
  bytes: Uint8Array,
  { valueStart, valueEnd }: BlockEffect,
  write: (text: string) => void,
): void {
  block.open(bytes, valueStart, valueEnd);
  for (let i = 0; i < block.nameCount; i++) {
    write(i === 0 ? `,"names":[` : ",");
    writeBytes(block.slice(block.nameStarts[i], block.nameEnds[i]), write);
  }
  write(`],"omittedNames":${block.omittedCount},"rows":[`);
  for (let separator = ""; block.next(); separator = ",") {
    write(`${separator}{"key":`);
    writeBytes(block.key, write);
    write(`,"expiresAtMs":${block.expiresAtMs}${block.merges ? `,"merges":true` : ""}`);
    writeRow(block.row, write);
    write("}");
  }
  write("]");
}

function writeRow(row: C.CellRow, write: (text: string) => void): void {
  const { starts, lengths, floats } = fields.load(row);
  for (let i = 0; i < row.width; i++) {
    write(i === 0 ? `,"values":[` : ",");
    if (row.cellAt(i) === C.ABSENT) write("null");
    else if (floats[i] === 0) writeBytes(block.slice(starts[i], starts[i] + lengths[i]), write);
    else {
      const length = writeFloatText(row.view, starts[i], lengths[i], text, 0);
      write(`{"fp${lengths[i] * 8}":"${latin1(text.subarray(0, length))}"}`);
    }
  }
  write("]");
  if (row.hasOrder) write(`,"order":[${row.order.subarray(0, row.count).join(",")}]`);
  if (row.timeCount === 0) return;
  const times = Array.from({ length: row.width }, (_, i) => row.expiresAtMs(i));
  write(`,"fieldsExpireAtMs":[${times.join(",")}]`);
}

/** Appends the block of a parsed line to `out`. Returns an error message, or null. */
export function readBlock(
  { names, omittedNames = 0, rows }: Record<string, unknown>,
  database: number,
  out: EffectWriter,
  keyBytesMax: number,
): string | null {
  const list = Array.isArray(names) ? names.map(bytesOf) : [];
  const areNames = list.length > 0 && list.length <= C.NAMES_MAX &&
    list.every((name) => name !== null && name.length <= C.NAME_BYTES_MAX);
  if (!areNames) {
    return `"names" is not a list of 1 to ${C.NAMES_MAX} names of up to ${C.NAME_BYTES_MAX} bytes`;
  }
  const omittedMax = C.NAMES_MAX - list.length;
  const omittedCount = integerInRange(omittedNames, 0, omittedMax);
  if (omittedCount === null) return `"omittedNames" is not an integer from 0 to ${omittedMax}`;
  if (!Array.isArray(rows) || rows.length === 0) return `"rows" is not a list of rows`;
  const writer = new BlockWriter(out);
  writer.begin(database, list.length, omittedCount);
  const start = out.length - 4;
  for (const name of list) writer.addName(dataViewOf(name!), 0, name!.length);
  for (const row of rows) {
    const problem = readRow(row, list.length, writer, keyBytesMax);
    if (problem !== null) return problem;
  }
  return block.check(out.bytes, start, out.length)
    ? null
    : `its names are too long, or a row's "order" does not list each of its fields once`;
}

function readRow(
  json: Record<string, unknown> | null,
  nameCount: number,
  writer: BlockWriter,
  keyBytesMax: number,
): string | null {
  if (typeof json !== "object" || json === null) return `one of "rows" is not a JSON object`;
  const unknown = Object.keys(json).find((member) => !ROW_MEMBERS.includes(member));
  if (unknown !== undefined) return `a row has no ${JSON.stringify(unknown)}`;
  const key = bytesOf(json.key);
  if (key === null) return `a row's "key" is neither text nor {"base64":"..."}`;
  if (key.length > keyBytesMax) return `"key" has ${key.length} bytes, at most ${keyBytesMax}`;
  const expiresAtMs = timeOf(json.expiresAtMs);
  if (expiresAtMs === null) return `a row's "expiresAtMs" is not a non-negative integer`;
  const { merges = false } = json;
  if (typeof merges !== "boolean") return `a row's "merges" is neither true nor false`;
  const problem = readValues(json.values, nameCount, merges) ?? readOrder(json.order) ??
    readTimes(json.fieldsExpireAtMs);
  if (problem !== null) return problem;
  const header = { view: dataViewOf(key), keyStart: 0, keyEnd: key.length, expiresAtMs, merges };
  writer.addRow(header, builder.row);
  return null;
}

function readValues(json: unknown, nameCount: number, merges: boolean): string | null {
  if (!Array.isArray(json) || json.length > nameCount || merges && json.length < nameCount) {
    return `a row's "values" is not a list of one value for each name`;
  }
  const values = json.map((value) => value === null ? null : valueOf(value));
  if (values.includes(undefined)) return BAD_VALUE;
  const isTyped = values.some((value) => value?.isFloat || value?.bytes.length! >= C.PLAIN_ROW);
  builder.begin(isTyped ? C.TYPED_ROW : C.PLAIN_ROW);
  for (const value of values) {
    if (value == null) builder.addAbsent();
    else if (!builder.add(dataViewOf(value.bytes), 0, value.bytes.length, value.isFloat)) {
      return `a value exceeds ${C.TEXT_BYTES_MAX} bytes, or a row ${C.ROW_VALUE_BYTES_MAX}`;
    }
  }
  if (merges) return null;
  builder.row.trim();
  return builder.row.count === 0 ? "a row has no value" : null;
}

/** Returns undefined if the JSON is no value. */
function valueOf(json: Record<string, unknown>): Value | undefined {
  const bytes = bytesOf(json);
  if (bytes !== null) return { bytes, isFloat: false };
  const digits = json.fp32 ?? json.fp64;
  if (typeof digits !== "string" || digits === "" || Object.keys(json).length > 1) return undefined;
  const source = new TextEncoder().encode(digits);
  const number = new Float64Array(1);
  if (!readDecimalFeature(dataViewOf(source), 0, source.length, number, 0)) return undefined;
  const float = "fp32" in json ? Float32Array.from(number) : number;
  return { bytes: new Uint8Array(float.buffer), isFloat: true };
}

function readOrder(json: unknown): string | null {
  const { row } = builder;
  if (json === undefined) return null;
  const isValid = Array.isArray(json) && json.length === row.count &&
    json.every((position) => integerInRange(position, 0, row.width - 1) !== null);
  if (!isValid) return `a row's "order" is not a list of its fields' positions`;
  row.hasOrder = true;
  row.order.set(json);
  return null;
}

function readTimes(json: unknown): string | null {
  const { row } = builder;
  if (json === undefined) return null;
  if (!Array.isArray(json) || json.length < row.width || json.map(timeOf).includes(null)) {
    return `a row's "fieldsExpireAtMs" is not a list of one time for each value`;
  }
  const times: number[] = json.slice(0, row.width);
  const distinct = [...new Set([0, ...times])];
  if (distinct.length > C.TIMES_MAX + 1) return `a row has over ${C.TIMES_MAX} different times`;
  row.timeCount = distinct.length - 1;
  row.times.set(distinct);
  row.timeCodes.set(times.map((time) => distinct.indexOf(time)));
  return null;
}

function timeOf(json: unknown): number | null {
  return Number.isInteger(json) && json as number >= 0 && json as number <= 2 ** 64
    ? json as number
    : null;
}
