// A vector of Spark ML, which is stored as its struct. A dense one has all its values, and a sparse one has
// its size, and the indices and values of the elements that are not 0.
import { ListValue } from "./list_value.ts";
import { typeText, type ValueType } from "./value_type.ts";

/** The size of a struct that is no valid vector. */
export const NO_VECTOR = -1;
const TYPE_TEXT = "struct<type: int8, size: int32, indices: int32[], values: float64[]>";
const FIELD = { type: 0, size: 1, indices: 2, values: 3 } as const;
const SPARSE = 0;
const DENSE = 1;

export function isSparkVector(type: ValueType): boolean {
  return type.fields?.length === 4 && typeText(type) === TYPE_TEXT;
}

/** A reusable reader. */
export class SparkVector {
  readonly #struct: ListValue = new ListValue();
  readonly #indices: ListValue = new ListValue();
  readonly #values: ListValue = new ListValue();
  #view: DataView = new DataView(new ArrayBuffer(0));
  #isSparse: boolean = false;

  /** Opens the struct in `[start, end)`, and returns its size or NO_VECTOR. Throws if it is damaged. */
  open(view: DataView, start: number, end: number, { fields }: ValueType): number {
    const struct = this.#struct;
    struct.openStruct(view, start, end, fields!);
    if (struct.isNull(FIELD.type) || struct.isNull(FIELD.values)) return NO_VECTOR;
    const kind = view.getInt8(struct.startOf(FIELD.type));
    this.#view = view;
    this.#isSparse = kind === SPARSE;
    this.#values.open(view, struct.startOf(FIELD.values), end, 8);
    if (kind === DENSE) return this.#values.count;
    if (kind !== SPARSE || struct.isNull(FIELD.size) || struct.isNull(FIELD.indices)) {
      return NO_VECTOR;
    }
    const size = view.getInt32(struct.startOf(FIELD.size), true);
    this.#indices.open(view, struct.startOf(FIELD.indices), struct.startOf(FIELD.values), 4);
    return this.#hasIndicesBelow(size) ? size : NO_VECTOR;
  }

  /** Writes a valid vector into zeros. */
  copyTo(matrix: Float32Array | Float64Array, first: number): void {
    const values = this.#values;
    for (let i = 0; i < values.count; i++) {
      const value = values.isNull(i) ? NaN : this.#view.getFloat64(values.startOf(i), true);
      matrix[first + (this.#isSparse ? this.#indexAt(i) : i)] = value;
    }
  }

  /** As in Spark, the indices must ascend. */
  #hasIndicesBelow(size: number): boolean {
    const { count, hasNulls } = this.#indices;
    let previous = -1;
    for (let i = 0; i < count; i++) {
      if (this.#indexAt(i) <= previous) return false;
      previous = this.#indexAt(i);
    }
    return previous < size && count === this.#values.count && !hasNulls;
  }

  #indexAt(position: number): number {
    return this.#view.getInt32(this.#indices.startOf(position), true);
  }
}
