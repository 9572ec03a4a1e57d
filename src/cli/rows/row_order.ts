// Turns the columns of `--latest` into one cell per row, whose bytes sort as the values do.
//
// No value's bytes are the start of another's, so a further column decides only a tie. A null or a NaN is less
// than any value.
import { isFloat, isScalar, VARIABLE, widthOf } from "../../table_format/value_type.ts";
import { convertedCells, scaledCells } from "../parquet/cell_conversion.ts";
import { Cells, VARYING } from "../parquet/cells.ts";
import { mapCells } from "../parquet/column.ts";
import { hasSign } from "../parquet/integer_cells.ts";
import type { ColumnView, ParquetDataset } from "../parquet/parquet_dataset.ts";
import { namedColumns } from "./column_choice.ts";

/** An integer starts with its length as two bytes, which count up or down from here by its sign. */
const LENGTH_ZERO = 0x8000;
const NULL_MARK = 0;
const VALUE_MARK = 1;

/** Returns a view for each column. Throws if one has no order. */
export function orderViews(table: ParquetDataset, names: readonly string[]): ColumnView[] {
  return namedColumns(table, names).map((name) => {
    const hasOrder = table.typesOf(name)
      .every((type) => isScalar(type) && type.name !== "null" && !type.unsupported);
    if (!hasOrder) {
      const types = table.typeNameOf(name);
      throw new Error(`--latest cannot order the column ${JSON.stringify(name)} of ${types}`);
    }
    const common = table.typeOf(name);
    return (file) => {
      const column = file.column(name);
      const { type } = column;
      const convert = (cells: Cells): Cells => {
        if (widthOf(common) === VARIABLE) return textOrder(cells);
        if (isFloat(common)) return floatOrder(convertedCells(cells, type, { name: "float64" }));
        const scaled = scaledCells(cells, type, common);
        return integerOrder(scaled, hasSign(scaled, type));
      };
      return { column: mapCells(column, convert), width: VARYING };
    };
  });
}

/** Joins the cells of the views. */
export function joinedOrder(columns: readonly Cells[]): Cells {
  const joined = new Cells(VARYING, columns.reduce((sum, { length }) => sum + length, 0));
  for (let row = 0; row < columns[0].count; row++) {
    let bytes = 0;
    for (const cells of columns) bytes += 1 + cells.endOf(row) - cells.startOf(row);
    let at = joined.begin(bytes);
    for (const cells of columns) {
      joined.bytes[at] = cells.isNull(row) ? NULL_MARK : VALUE_MARK;
      at = joined.copyValue(cells, row, at + 1);
    }
    joined.finish(at);
  }
  return joined;
}

/** A zero byte becomes 0 1, and 0 0 ends the text. */
function textOrder(cells: Cells): Cells {
  const order = new Cells(VARYING, cells.length);
  for (let i = 0; i < cells.count; i++) {
    const end = cells.endOf(i);
    let to = order.begin(2 * (end - cells.startOf(i) + 1));
    for (let at = cells.startOf(i); at < end; at++) {
      order.bytes[to++] = cells.bytes[at];
      if (cells.bytes[at] === 0) order.bytes[to++] = 1;
    }
    order.view.setUint16(to, 0);
    order.finish(to + 2);
  }
  return order;
}

function floatOrder(doubles: Cells): Cells {
  const order = new Cells();
  for (let i = 0; i < doubles.count; i++) {
    const value = doubles.floatOf(i);
    if (Number.isNaN(value)) {
      order.addNull();
      continue;
    }
    const at = order.begin(8);
    // The bits of a positive double ascend with it. -0 counts as 0.
    order.view.setFloat64(at, -Math.abs(value));
    for (let j = 0; value < 0 && j < 8; j++) order.bytes[at + j] ^= 0xff;
    order.finish(at + 8);
  }
  return order;
}

/** Leaves out the high bytes that only repeat the sign, so that the cells' width does not matter. */
function integerOrder({ bytes, width, count }: Cells, isSigned: boolean): Cells {
  const order = new Cells();
  for (let i = 0; i < count; i++) {
    const start = i * width;
    const isNegative = isSigned && bytes[start + width - 1] > 0x7f;
    let length = width;
    while (length > 0 && bytes[start + length - 1] === (isNegative ? 0xff : 0)) length--;
    const at = order.begin(2 + length);
    order.view.setUint16(at, isNegative ? LENGTH_ZERO - 1 - length : LENGTH_ZERO + length);
    for (let j = 0; j < length; j++) order.bytes[at + 2 + j] = bytes[start + length - 1 - j];
    order.finish(at + 2 + length);
  }
  return order;
}
