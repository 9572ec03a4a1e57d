// `--latest`: finds each key's row with the greatest value, which is a cell of `row_order.ts`.
import { grown } from "../../bytes/grown_array.ts";
import { compareBytes } from "../../bytes/piecewise_bytes.ts";
import type { Cells } from "../parquet/cells.ts";
import { ValueSet } from "./value_set.ts";

const KEYS_START = 1024;

/** A key's number, and the first and the last of the rows that have its greatest value. */
export interface Tie {
  readonly key: number;
  readonly firstRow: number;
  readonly lastRow: number;
}

/** Of rows with equal values, the last one is kept. */
export class LatestRows {
  readonly #values = new ValueSet();
  #keyCount = 0;
  /** By the key's number: its greatest value, and the first and the last row that have it. */
  #lastRows = new Float64Array(KEYS_START);
  #greatest = new Int32Array(KEYS_START);
  #firstRows = new Float64Array(KEYS_START);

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
    const order = isNew
      ? 1
      : compareBytes(values.bytesOf(index), this.#values.bytesOf(this.#greatest[key]));
    if (order < 0) return;
    this.#lastRows[key] = row;
    if (order === 0) return;
    this.#firstRows[key] = row;
    this.#greatest[key] = this.#values.add(values, index);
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
}
