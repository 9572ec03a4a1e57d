// The fields of an HMATRIX call that none of its rows has had so far.
import { pooledWords } from "../../bytes/pooled_arrays.ts";
import type { FieldSelection } from "../../store/store.ts";

export class AbsentFields {
  /** It is usually 0 after the first row, so that later rows need no check. */
  count: number;

  /** The first `count` entries are the indexes of those fields, in any order. */
  readonly #indexes: Int32Array;
  readonly #isSingle: boolean;

  constructor(fieldCount: number, isSingle: boolean) {
    this.count = fieldCount;
    this.#indexes = pooledWords(fieldCount);
    this.#isSingle = isSingle;
    for (let i = 0; i < fieldCount; i++) this.#indexes[i] = i;
  }

  /** Removes the fields of the open hash, whose numbers start at `firstCell` of the matrix. */
  noteRow(fields: FieldSelection, cells: DataView, firstCell: number): void {
    for (let at = this.count - 1; at >= 0; at--) {
      const index = this.#indexes[at];
      const cell = firstCell + index;
      const value = this.#isSingle
        ? cells.getFloat32(cell * 4, true)
        : cells.getFloat64(cell * 8, true);
      // Only NaN needs a second lookup, because it may be stored.
      if (!Number.isNaN(value) || fields.seek(index)) this.#remove(at);
    }
  }

  /** Removes the fields that another node has found. `flags` is its result of `toFlags()`. */
  notePart(flags: Uint8Array | undefined): void {
    for (let at = this.count - 1; at >= 0; at--) {
      if (flags?.[this.#indexes[at]] !== 1) this.#remove(at);
    }
  }

  /** Returns a byte for each field of the call, which is 1 if the field is absent. */
  toFlags(): Uint8Array {
    const flags = new Uint8Array(this.#indexes.length);
    for (const index of this.#indexes.subarray(0, this.count)) flags[index] = 1;
    return flags;
  }

  #remove(at: number): void {
    this.count--;
    this.#indexes[at] = this.#indexes[this.count];
  }
}
