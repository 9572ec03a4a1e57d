// Turns a column's typed cells into what a hash's field holds: floats, exact text, or a raw float32 vector.
import { ListValue } from "../../table_format/list_value.ts";
import { numberReader } from "../../table_format/number_values.ts";
import {
  isFloat,
  isScalar,
  type ValueType,
  VARIABLE,
  widthOf,
} from "../../table_format/value_type.ts";
import { readAs } from "../parquet/cell_conversion.ts";
import { Cells, VARYING } from "../parquet/cells.ts";
import { type ColumnType, mapCells } from "../parquet/column.ts";
import type { ColumnView, ParquetDataset } from "../parquet/parquet_dataset.ts";
import { numberTexts } from "./number_texts.ts";

const FLOAT_BYTES = 4;
const list = new ListValue();

export function isFieldType(type: ColumnType): boolean {
  if (type.element !== undefined) return isFloat(type.element);
  return type.unsupported === undefined && isScalar(type) && !/^time\d/.test(type.name);
}

/**
 * Each file's numbers keep the text of their own type. Floats get the column's widest type, because a
 * float32's short decimal would be another number as a float64, and their nulls are NaN.
 */
export function fieldView(
  table: ParquetDataset,
  name: string,
  onRounding: () => void = () => {},
): ColumnView {
  const common = table.typeOf(name);
  const hasDoubles = table.typesOf(name).some((type) => type.name === "float64");
  const float: ValueType = { name: hasDoubles ? "float64" : "float32" };
  return (file) => {
    const column = file.column(name);
    const { type } = column;
    if (isFloat(type.name === "null" ? common : type)) {
      return { column: readAs(column, { type: float }), width: widthOf(float) };
    }
    if (type.element !== undefined) {
      const lists = readAs(column, { type: common });
      const convert = (cells: Cells): Cells => vectorCells(cells, common.element!, onRounding);
      return { column: mapCells(lists, convert), width: VARYING };
    }
    const isText = widthOf(type) === VARIABLE;
    const texts = isText ? column : mapCells(column, (cells) => numberTexts(cells, type));
    return { column: texts, width: VARYING };
  };
}

function vectorCells(lists: Cells, element: ValueType, onRounding: () => void): Cells {
  const vectors = new Cells(VARYING, lists.length);
  const read = numberReader(element, false)!;
  for (let row = 0; row < lists.count; row++) {
    if (lists.isNull(row)) {
      vectors.addNull();
      continue;
    }
    list.open(lists.view, lists.startOf(row), lists.endOf(row), widthOf(element));
    const start = vectors.begin(FLOAT_BYTES * list.count);
    let isRounded = false;
    for (let i = 0; i < list.count; i++) {
      const value = list.isNull(i) ? NaN : read(lists.view, list.startOf(i));
      vectors.view.setFloat32(start + FLOAT_BYTES * i, value, true);
      isRounded ||= Math.fround(value) !== value && !Number.isNaN(value);
    }
    vectors.finish(start + FLOAT_BYTES * list.count);
    if (isRounded) onRounding();
  }
  return vectors;
}
