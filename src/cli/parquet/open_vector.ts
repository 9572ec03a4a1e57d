// Turns a list of floats into a raw float32 vector, as a hash's field holds it.
import { grown } from "../../bytes/grown_array.ts";
import { type Cells, NULL_INDEX } from "./cells.ts";
import type { OpenList, Page } from "./column.ts";

const FLOAT_BYTES = 4;

export class OpenVector implements OpenList {
  isRounded = false;
  #floats = new Float32Array(16);
  #count = 0;

  add({ cells, indexes }: Page, start: number, end: number): void {
    for (let i = start; i < end; i++) {
      const index = indexes === null ? i : indexes[i];
      const value = index === NULL_INDEX ? NaN : cells.floatOf(index);
      if (this.#count === this.#floats.length) this.#floats = grown(this.#floats);
      this.#floats[this.#count++] = value;
      if (Math.fround(value) !== value && !Number.isNaN(value)) this.isRounded = true;
    }
  }

  moveTo(cells: Cells): void {
    cells.addBytes(new Uint8Array(this.#floats.buffer, 0, this.#count * FLOAT_BYTES));
    this.#count = 0;
  }
}
