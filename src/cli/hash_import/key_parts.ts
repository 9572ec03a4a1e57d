// Tells apart the entities whose keys render alike, such as (1, 23) and (12, 3) in `{a}{b}`.
import { grown } from "../../bytes/grown_array.ts";
import type { Cells } from "../parquet/cells.ts";

const KEYS_START = 1024;

/** Two rows with one key have the same values if the values before the last have the same lengths. */
export class KeyParts {
  readonly #width: number;
  /** By the key's number: the lengths of its values. No key is longer than 16 bits can count. */
  #lengths: Uint16Array;

  constructor(columnCount: number) {
    this.#width = columnCount - 1;
    this.#lengths = new Uint16Array(KEYS_START * this.#width);
  }

  /** Records the first row of the key with the number `key`. Keys are numbered as they appear. */
  add(key: number, columns: readonly Cells[], row: number): void {
    const start = key * this.#width;
    if (start + this.#width > this.#lengths.length) this.#lengths = grown(this.#lengths);
    for (let i = 0; i < this.#width; i++) this.#lengths[start + i] = lengthOf(columns[i], row);
  }

  /** Returns whether a further row of the key has the same values as its first. */
  matches(key: number, columns: readonly Cells[], row: number): boolean {
    for (let i = 0; i < this.#width; i++) {
      if (this.#lengths[key * this.#width + i] !== lengthOf(columns[i], row)) return false;
    }
    return true;
  }
}

function lengthOf(cells: Cells, row: number): number {
  return cells.endOf(row) - cells.startOf(row);
}
