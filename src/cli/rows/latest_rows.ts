// `--latest`: finds each key's row with the greatest value in a column.
import { grown } from "../../bytes/grown_array.ts";
import { compareBytes } from "../../bytes/piecewise_bytes.ts";
import type { Cells } from "../parquet/cells.ts";
import type { ColumnType } from "../parquet/column.ts";
import { ABSENT, ValueSet } from "./value_set.ts";

const MINUS = 45;
const POINT = 46;
const ZERO = 48;
const KEYS_START = 1024;

type Comparison = (a: Uint8Array, b: Uint8Array) => number;

const COMPARISONS: Partial<Record<ColumnType["kind"], Comparison>> = {
  float: (a, b) => floatOf(a) === floatOf(b) ? 0 : floatOf(a) - floatOf(b),
  integer: compareDecimals,
  decimal: compareDecimals,
  text: compareBytes,
};

/** A key's number, and the first and the last of the rows that have its greatest value. */
export interface Tie {
  readonly key: number;
  readonly firstRow: number;
  readonly lastRow: number;
}

/** A null is less than any value. Of rows with equal values, the last one is kept. */
export class LatestRows {
  readonly #compare: Comparison;
  readonly #values = new ValueSet();
  #keyCount = 0;
  /** By the key's number: its greatest value, and the first and the last row that have it. */
  #lastRows = new Float64Array(KEYS_START);
  #greatest = new Int32Array(KEYS_START);
  #firstRows = new Float64Array(KEYS_START);

  /** Throws if the column's types have no common order. */
  constructor(column: string, types: readonly ColumnType[]) {
    const [compare, ...others] = types.map(({ kind }) => COMPARISONS[kind]);
    if (compare === undefined || others.some((other) => other !== compare)) {
      const names = types.map(({ name }) => name).join(" or ");
      throw new Error(`--latest cannot order the column ${JSON.stringify(column)} of ${names}`);
    }
    this.#compare = compare;
  }

  /** The number of keys that have their greatest value in several rows. */
  get tieCount(): number {
    return this.ties().reduce((count) => count + 1, 0);
  }

  *ties(): Generator<Tie> {
    for (let key = 0; key < this.#keyCount; key++) {
      const firstRow = this.#firstRows[key];
      const lastRow = this.#lastRows[key];
      if (firstRow !== lastRow) yield { key, firstRow, lastRow };
    }
  }

  /** Considers a row of the key with the number `key`. Keys are numbered as they appear. */
  add(key: number, row: number, values: Cells, index: number): void {
    const isNew = key === this.#keyCount;
    if (isNew) this.#addKey();
    const order = isNew ? 1 : this.#orderOf(values, index, this.#greatest[key]);
    if (order < 0) return;
    this.#lastRows[key] = row;
    if (order === 0) return;
    this.#firstRows[key] = row;
    this.#greatest[key] = values.isNull(index) ? ABSENT : this.#values.add(values, index);
  }

  /** The row that is kept for each key. */
  get keptRows(): Float64Array {
    return this.#lastRows.subarray(0, this.#keyCount);
  }

  #addKey(): void {
    if (this.#keyCount === this.#lastRows.length) {
      this.#lastRows = grown(this.#lastRows);
      this.#greatest = grown(this.#greatest);
      this.#firstRows = grown(this.#firstRows);
    }
    this.#keyCount++;
  }

  #orderOf(values: Cells, index: number, greatest: number): number {
    if (values.isNull(index)) return greatest === ABSENT ? 0 : -1;
    if (greatest === ABSENT) return 1;
    return this.#compare(values.bytesOf(index), this.#values.bytesOf(greatest));
  }
}

function floatOf(bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return bytes.length === 4 ? view.getFloat32(0, true) : view.getFloat64(0, true);
}

/** Compares decimals without leading zeros or an exponent, exactly. */
function compareDecimals(a: Uint8Array, b: Uint8Array): number {
  const sign = a[0] === MINUS ? -1 : 1;
  if ((a[0] === MINUS) !== (b[0] === MINUS)) return sign;
  const point = pointOf(a);
  if (point !== pointOf(b)) return sign * (point - pointOf(b));
  for (let i = 0; i < Math.max(a.length, b.length); i++) {
    const difference = (a[i] ?? ZERO) - (b[i] ?? ZERO);
    if (i !== point && difference !== 0) return sign * difference;
  }
  return 0;
}

function pointOf(decimal: Uint8Array): number {
  const point = decimal.indexOf(POINT);
  return point === -1 ? decimal.length : point;
}
