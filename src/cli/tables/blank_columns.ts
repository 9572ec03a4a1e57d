// Finds the columns whose cells are not null, and yet have only NaN and nulls.
import { ListValue } from "../../table_format/list_value.ts";
import { numberReader } from "../../table_format/number_values.ts";
import {
  isFloat,
  isScalar,
  type ValueType,
  VARIABLE,
  widthOf,
} from "../../table_format/value_type.ts";
import { NULL_INDEX } from "../parquet/cells.ts";
import type { Page } from "../parquet/column.ts";

/** Returns whether one of the cells `[start, end)` of single values is neither null nor NaN. */
export function hasValue(type: ValueType, page: Page, start: number, end: number): boolean {
  const { cells, indexes } = page;
  for (let i = start; i < end; i++) {
    const index = indexes === null ? i : indexes[i];
    if (index !== NULL_INDEX && isValue(type, cells.view, cells.startOf(index))) return true;
  }
  return false;
}

/** Returns whether the value in `[start, end)`, which is not null, has more than nulls and NaN. */
export function hasContent(type: ValueType, view: DataView, start: number, end: number): boolean {
  if (isScalar(type)) return isValue(type, view, start);
  const { name, element, fields } = type;
  const parts = new ListValue();
  parts.open(view, start, end, element === undefined ? VARIABLE : widthOf(element));
  const hasPart = (part: ValueType, i: number): boolean =>
    !parts.isNull(i) && hasContent(part, view, parts.startOf(i), parts.startOf(i + 1));
  if (name === "map") return hasPart({ name: "list", element: fields![1].type }, 1);
  for (let i = 0; i < parts.count; i++) {
    if (hasPart(element ?? fields![i].type, i)) return true;
  }
  return false;
}

function isValue(type: ValueType, view: DataView, at: number): boolean {
  return isFloat(type) ? !Number.isNaN(numberReader(type, false)!(view, at)) : type.name !== "null";
}
