// Joins the elements of Parquet's lists of floats into raw float32 vectors.
import { grown } from "../../../bytes/grown_array.ts";
import { Cells, NULL_INDEX } from "../cells.ts";
import { type Page, rowCountOf } from "../column.ts";
import type { LevelPage } from "./chunk_pages.ts";

const FLOAT_BYTES = 4;

/**
 * Yields the lists of one column chunk, which may continue from one page to the next. An element's
 * definition level is at least `elementLevel`. One level less is an empty list, and still less a null.
 */
export function* vectorPages(pages: Iterable<LevelPage>, elementLevel: number): Generator<Page> {
  const vector = new OpenVector();
  let cells = new Cells("BYTES");
  for (const page of pages) {
    const { indexes, definitionLevels, repetitionLevels } = page;
    if (cells.count > 0) yield { cells, indexes: null, isRounded: vector.isRounded };
    const count = rowCountOf(page);
    cells = new Cells("BYTES", count * FLOAT_BYTES);
    for (let i = 0; i < count; i++) {
      const level = definitionLevels[i];
      if (repetitionLevels[i] === 0) {
        vector.moveTo(cells);
        vector.state = level < elementLevel - 1 ? "null" : "list";
      } else if (vector.isEmpty || level < elementLevel) {
        throw new Error("an element belongs to no list");
      }
      if (level < elementLevel) continue;
      const index = indexes === null ? i : indexes[i];
      vector.add(index === NULL_INDEX ? NaN : page.cells.floatOf(index));
    }
  }
  vector.moveTo(cells);
  yield { cells, indexes: null, isRounded: vector.isRounded };
}

/** The row whose elements are being read. */
class OpenVector {
  state: "none" | "null" | "list" = "none";
  isRounded = false;
  #floats = new Float32Array(16);
  #count = 0;

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  add(value: number): void {
    if (this.#count === this.#floats.length) this.#floats = grown(this.#floats);
    this.#floats[this.#count++] = value;
    if (Math.fround(value) !== value && !Number.isNaN(value)) this.isRounded = true;
  }

  moveTo(cells: Cells): void {
    if (this.state === "null") cells.addNull();
    if (this.state === "list") {
      cells.addBytes(new Uint8Array(this.#floats.buffer, 0, this.#count * FLOAT_BYTES));
    }
    this.#count = 0;
  }
}
