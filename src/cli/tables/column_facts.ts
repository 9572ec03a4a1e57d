// What a schema records about the values of one column.
import type { TableColumn } from "../../table_format/schema.ts";
import { ListLengths } from "./list_lengths.ts";

export class ColumnFacts {
  nullCount: number = 0;
  /** Whether the column has a value other than null and NaN. */
  isFilled: boolean = false;
  readonly lengths: ListLengths | null;

  /** The counts of `column` are ignored. */
  constructor(readonly column: TableColumn) {
    this.lengths = ListLengths.of(column);
  }

  describe(rowCount: number): TableColumn {
    const { column: { name, type }, nullCount } = this;
    const isBlank = !this.isFilled && nullCount < rowCount;
    const column = { name, type, nullCount, ...isBlank && { isBlank } };
    return this.lengths?.describe(column) ?? column;
  }
}
