// Finds the columns of floats or lists whose cells are not null, and yet have only NaN and nulls.
import { ListValue } from "../../tables/list_value.ts";
import { numberReader } from "../../tables/number_values.ts";
import { isFloat, type ValueType, widthOf } from "../../tables/value_type.ts";
import { type Cells, NULL_INDEX } from "../parquet/cells.ts";
import type { Page } from "../parquet/column.ts";

const list = new ListValue();

/** Returns whether one of the cells `[start, end)` of single values is neither null nor NaN. */
export function hasValue(type: ValueType, page: Page, start: number, end: number): boolean {
  const { cells, indexes } = page;
  for (let i = start; i < end; i++) {
    const index = indexes === null ? i : indexes[i];
    if (index !== NULL_INDEX && isValue(type, cells.view, cells.startOf(index))) return true;
  }
  return false;
}

/** Returns whether a list that is not null has an element that is neither null nor NaN. */
export function hasElement(element: ValueType, lists: Cells, index: number): boolean {
  list.open(lists.view, lists.startOf(index), lists.endOf(index), widthOf(element));
  for (let i = 0; i < list.count; i++) {
    if (!list.isNull(i) && isValue(element, lists.view, list.startOf(i))) return true;
  }
  return false;
}

function isValue(type: ValueType, view: DataView, at: number): boolean {
  return isFloat(type) ? !Number.isNaN(numberReader(type, false)!(view, at)) : type.name !== "null";
}
