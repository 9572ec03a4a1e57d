// `--verify`: compares every cell of a table with the server's.
import { FLOAT_TEXT_BYTES_MAX, writeFloatText } from "../../bytes/float_text.ts";
import { compareBytes } from "../../bytes/piecewise_bytes.ts";
import { SkippedKeys } from "../transfer/skipped_keys.ts";
import type { Cells } from "./cells.ts";
import type { StoredRow } from "./node_link.ts";
import type { RowBatch } from "./row_batch.ts";
import type { RowSource } from "./row_source.ts";
import type { TableTarget } from "./table_target.ts";

const floatText = new Uint8Array(FLOAT_TEXT_BYTES_MAX);

export class RowComparison {
  equalCount = 0;
  readonly differences: SkippedKeys = new SkippedKeys();

  constructor(readonly source: RowSource) {}

  run(target: TableTarget): Promise<void> {
    return target.run(this.source.batches(target.nodes.length), async (batch, link) => {
      const rows = await link.readRows(batch, this.source.fields);
      for (const [row, stored] of rows.entries()) this.#compare(batch, row, stored);
    });
  }

  #compare({ keys, columns }: RowBatch, row: number, stored: StoredRow): void {
    const wrong = this.source.fields.filter((_, i) => !isEqual(columns[i], row, stored[i]));
    if (wrong.length === 0) this.equalCount++;
    else if (stored.every((value) => value === null)) {
      this.differences.add("the row is missing", keys.textOf(row));
    } else {
      for (const name of wrong) {
        this.differences.add(`the field ${JSON.stringify(name)} differs`, keys.textOf(row));
      }
    }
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
