// One column of HSETROWS, which has a value for each key, and the check of its length.
import { pooledWords } from "../../bytes/pooled_arrays.ts";
import { FLOAT, INTEGER, NULL, type RowValues, TEXT } from "../../keyspace/row_values.ts";
import type { CommandContext } from "../context/context.ts";

/** In a BYTES column, each value follows its length, and this length is a null. */
const LENGTH_BYTES = 4;
const NULL_LENGTH = 2 ** 32 - 1;

/** The size of a value is 0 if it varies. */
const TYPES = [
  { name: "FP32", kind: FLOAT, valueBytes: 4 },
  { name: "FP64", kind: FLOAT, valueBytes: 8 },
  { name: "INT64", kind: INTEGER, valueBytes: 8 },
  { name: "BYTES", kind: TEXT, valueBytes: 0 },
] as const;

export class Column {
  /** `index` is the argument with the field's name. The type and the values follow it. */
  private constructor(
    readonly index: number,
    readonly kind: number,
    readonly valueBytes: number,
    /** For BYTES: the offset of each value's length in the column, and the column's end. */
    readonly offsets: Int32Array | null,
  ) {}

  /** Returns the column whose name is argument `index`, or an error. */
  static parse(c: CommandContext, index: number, keyCount: number): Column | string {
    const type = TYPES.find(({ name }) => c.argIs(index + 1, name));
    const problem = (text: string): string => `ERR the column '${c.argExcerpt(index)}' ${text}`;
    if (type === undefined) return problem("needs the type FP32, FP64, INT64 or BYTES");
    const { name, kind, valueBytes } = type;
    const bytes = c.argLength(index + 2);
    if (valueBytes !== 0) {
      const wanted = keyCount * valueBytes;
      return bytes === wanted
        ? new Column(index, kind, valueBytes, null)
        : problem(`has ${bytes} bytes, but ${keyCount} ${name} values take ${wanted}`);
    }
    const offsets = findValues(c.batch.view, c.argStart(index + 2), bytes, keyCount);
    return offsets === null
      ? problem(`does not have exactly ${keyCount} values that each follow their length`)
      : new Column(index, kind, valueBytes, offsets);
  }

  /** Returns the offset of a row's part of the column. After the last row, that is its length. */
  offsetOf(row: number): number {
    return this.offsets === null ? row * this.valueBytes : this.offsets[row];
  }

  /** Makes a row's value the one at `position`. The column is at `start` in the values' view. */
  load(start: number, row: number, values: RowValues, position: number): void {
    const { offsets, valueBytes } = this;
    if (offsets === null) {
      values.kinds[position] = this.kind;
      values.starts[position] = start + row * valueBytes;
      values.ends[position] = start + (row + 1) * valueBytes;
      return;
    }
    const at = start + offsets[row];
    values.kinds[position] = values.view.getUint32(at, true) === NULL_LENGTH ? NULL : TEXT;
    values.starts[position] = at + LENGTH_BYTES;
    values.ends[position] = start + offsets[row + 1];
  }
}

function findValues(
  view: DataView,
  start: number,
  bytes: number,
  count: number,
): Int32Array | null {
  if (bytes < count * LENGTH_BYTES) return null;
  const offsets = pooledWords(count + 1);
  let at = 0;
  for (let row = 1; row <= count; row++) {
    if (at + LENGTH_BYTES > bytes) return null;
    const length = view.getUint32(start + at, true);
    at += LENGTH_BYTES + (length === NULL_LENGTH ? 0 : length);
    offsets[row] = at;
  }
  return at === bytes ? offsets : null;
}

/** Returns a BYTES column with one value. */
export function columnOf(value: Uint8Array): Uint8Array {
  const column = new Uint8Array(LENGTH_BYTES + value.length);
  new DataView(column.buffer).setUint32(0, value.length, true);
  column.set(value, LENGTH_BYTES);
  return column;
}
