// A list in a row's tail, which is also the form of structs and maps.
//
//   count    a uint32 with the number of elements, whose highest bit is set if one of them is null
//   nulls    only then: a bit for each element, which is set for a null
//   ends     only if their lengths vary: a uint32 for each element, with its end in the values
//   values   the elements; a null has zeros, or no bytes if their lengths vary
//
// A struct is the list of its fields' values, as if their lengths varied. A map is a struct of two lists
// of one length, with its keys and its values.
import { TableError } from "./table_error.ts";
import { type Field, VARIABLE, widthOf } from "./value_type.ts";

export const COUNT_BYTES = 4;
export const END_BYTES = 4;
export const HAS_NULLS: number = 2 ** 31;

/** A reusable reader. */
export class ListValue {
  count: number = 0;
  hasNulls: boolean = false;
  /** The offsets of the values in the view. */
  valuesStart: number = 0;
  valuesEnd: number = 0;
  #view: DataView = new DataView(new ArrayBuffer(0));
  #nullsStart: number = 0;
  #endsStart: number = 0;
  #width: number = 0;

  /** Opens the list in `[start, end)`, whose elements have this width. Throws if it is damaged. */
  open(view: DataView, start: number, end: number, width: number): void {
    if (end - start < COUNT_BYTES) throw damagedList();
    const head = view.getUint32(start, true);
    const count = head % HAS_NULLS;
    this.count = count;
    this.hasNulls = head >= HAS_NULLS;
    this.#view = view;
    this.#width = width;
    this.#nullsStart = start + COUNT_BYTES;
    this.#endsStart = this.#nullsStart + (this.hasNulls ? Math.ceil(count / 8) : 0);
    this.valuesStart = this.#endsStart + (width === VARIABLE ? count * END_BYTES : 0);
    this.valuesEnd = end;
    if (this.valuesStart > end || width === 0 && count > 0 && !this.hasNulls) throw damagedList();
    for (let i = 0; width === VARIABLE && i < count; i++) {
      if (this.startOf(i) > this.startOf(i + 1)) throw damagedList();
    }
    if (this.startOf(count) !== end) throw damagedList();
  }

  /** Like `open()`, for a struct with these fields. */
  openStruct(view: DataView, start: number, end: number, fields: readonly Field[]): void {
    this.open(view, start, end, VARIABLE);
    if (this.count !== fields.length) throw damagedList();
    for (let i = 0; i < fields.length; i++) {
      const width = widthOf(fields[i].type);
      if (width === VARIABLE || this.isNull(i)) continue;
      if (width === 0 || this.startOf(i + 1) - this.startOf(i) !== width) throw damagedList();
    }
  }

  isNull(index: number): boolean {
    return this.hasNulls &&
      (this.#view.getUint8(this.#nullsStart + (index >> 3)) >> (index & 7) & 1) === 1;
  }

  /** Returns the offset of an element in the view. It ends where the next one starts. */
  startOf(index: number): number {
    if (this.#width !== VARIABLE) return this.valuesStart + index * this.#width;
    if (index === 0) return this.valuesStart;
    return this.valuesStart + this.#view.getUint32(this.#endsStart + (index - 1) * END_BYTES, true);
  }
}

/** A reusable reader of a map. */
export class MapValue {
  readonly keys: ListValue = new ListValue();
  readonly values: ListValue = new ListValue();

  /** Opens the map in `[start, end)`. Throws if it is damaged. */
  open(view: DataView, start: number, end: number, [key, value]: readonly Field[]): void {
    const { keys, values } = this;
    values.open(view, start, end, VARIABLE);
    if (values.count !== 2) throw damagedList();
    const middle = values.startOf(1);
    keys.open(view, values.valuesStart, middle, widthOf(key.type));
    values.open(view, middle, end, widthOf(value.type));
    if (keys.hasNulls || keys.count !== values.count) throw damagedList();
  }
}

export function damagedList(): TableError {
  return new TableError("the table is damaged: a list has wrong bounds");
}
