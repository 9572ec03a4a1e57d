// `--verify`: compares every cell of a table with the server's.
import { FLOAT_TEXT_BYTES_MAX, writeFloatText } from "../../bytes/float_text.ts";
import { compareBytes } from "../../bytes/piecewise_bytes.ts";
import { SkippedKeys } from "../transfer/skipped_keys.ts";
import type { Cells } from "../parquet/cells.ts";
import type { StoredRow } from "../rows/node_link.ts";
import type { RowBatch } from "../rows/row_batch.ts";
import type { RowSource } from "./row_source.ts";
import type { TableTarget } from "../rows/table_target.ts";

const floatText = new Uint8Array(FLOAT_TEXT_BYTES_MAX);

export class RowComparison {
  equalCount = 0;
  readonly differences: SkippedKeys = new SkippedKeys();

  /** If `isWhole`, a row also differs if it has a field that is none of the table's columns. */
  constructor(readonly source: RowSource, readonly isWhole: boolean) {}

  run(target: TableTarget): Promise<void> {
    return target.run(this.source.batches(target.nodes.length), async (batch, link) => {
      const rows = await link.readRows(batch, this.source.fields);
      const fieldCounts = this.isWhole ? await link.countFields(batch) : null;
      for (const [row, stored] of rows.entries()) {
        const reasons = this.#compare(batch, row, stored, fieldCounts?.[row] ?? 0);
        if (reasons.length === 0) this.equalCount++;
        for (const reason of reasons) this.differences.add(reason, batch.keys.textOf(row));
      }
    });
  }

  /** Returns the ways in which a row differs. */
  #compare({ columns }: RowBatch, row: number, stored: StoredRow, fieldCount: number): string[] {
    const wrong = this.source.fields.filter((_, i) => !isEqual(columns[i], row, stored[i]));
    const storedCount = stored.reduce((sum, value) => sum + Number(value !== null), 0);
    const reasons = wrong.length > 0 && storedCount === 0
      ? ["the row is missing"]
      : wrong.map((name) => `the field ${JSON.stringify(name)} differs`);
    return fieldCount > storedCount ? [...reasons, "the row has further fields"] : reasons;
  }
}

function isEqual(cells: Cells, row: number, stored: Uint8Array | null): boolean {
  if (cells.width === 0) {
    if (cells.isNull(row)) return stored === null;
    return stored !== null && compareBytes(cells.bytesOf(row), stored) === 0;
  }
  const length = writeFloatText(cells.view, cells.startOf(row), cells.width, floatText, 0);
  return stored?.length === length && stored.every((byte, i) => byte === floatText[i]);
}
