// `--latest` for a versioned table: finds the rows to keep, with one partition in memory at a time.
import { copyExactly } from "../../bytes/short_copy.ts";
import { isVariable, RowLayout } from "../../table_format/row_layout.ts";
import { hashOf } from "../../table_format/page_format.ts";
import type { TableColumn } from "../../table_format/schema.ts";
import { copyWords, WordBuffer } from "../../table_format/word_buffer.ts";
import { Cells } from "../parquet/cells.ts";
import { ColumnCursor } from "../parquet/column.ts";
import type { ColumnView, OpenFile, ParquetDataset } from "../parquet/parquet_dataset.ts";
import { checkTies } from "../rows/key_errors.ts";
import { LatestRows } from "../rows/latest_rows.ts";
import { joinedOrder, orderViews } from "../rows/row_order.ts";
import { ValueSet } from "../rows/value_set.ts";
import { BLOCK_ROWS_MAX, fittingCount, KeyEncoder } from "./key_encoder.ts";
import { PARTITIONS, Shuffle } from "./shuffle.ts";
import { storedColumn } from "./typed_columns.ts";

/** A record has the row's number as a float64, the lengths of its key and its order, and then both. */
const HEAD_BYTES = 16;

export class KeptRows {
  /** The number of keys that have their greatest value in several rows. */
  tieCount = 0;
  readonly #bits: Uint8Array;

  constructor(rowCount: number) {
    this.#bits = new Uint8Array(Math.ceil(rowCount / 8));
  }

  add(row: number): void {
    this.#bits[Math.floor(row / 8)] |= 1 << (row & 7);
  }

  has(row: number): boolean {
    return (this.#bits[Math.floor(row / 8)] >> (row & 7) & 1) === 1;
  }

  countIn(start: number, end: number): number {
    let count = 0;
    for (let row = start; row < end; row++) if (this.has(row)) count++;
    return count;
  }
}

/** Yields its progress from 0 to 1. Throws for a tie between files, unless `allowsTies` is set. */
export function* findLatestRows(
  table: ParquetDataset,
  key: readonly TableColumn[],
  latest: readonly string[],
  allowsTies: boolean,
): Generator<number, KeptRows> {
  const views = orderViews(table, latest);
  const layout = new RowLayout({ keys: key, columns: [] });
  const encoder = new KeyEncoder(key);
  using shuffle = new Shuffle();
  for (const file of table.files()) {
    for (const count of shuffleFile(file, encoder, views, shuffle)) {
      yield (file.firstRow + count) / table.rowCount;
    }
  }
  const kept = new KeptRows(table.rowCount);
  for (let partition = 0; partition < PARTITIONS; partition++) {
    const keys = new ValueSet();
    const rows = new LatestRows();
    for (const chunk of shuffle.chunksOf(partition)) readRecords(chunk, keys, rows);
    const textOf = (key: number): string => layout.keyText(WordBuffer.copyOf(keys.bytesOf(key)), 0);
    if (!allowsTies) checkTies(table, rows, textOf);
    for (const row of rows.keptRows) kept.add(row);
    kept.tieCount += rows.tieCount;
    yield 1;
  }
  return kept;
}

/** Adds a record for each row, and yields the number of those that are done. */
function* shuffleFile(
  file: OpenFile,
  encoder: KeyEncoder,
  views: readonly ColumnView[],
  shuffle: Shuffle,
): Generator<number> {
  const keys = encoder.keys.map((it) =>
    new ColumnCursor(storedColumn(it, file, null), file.handle)
  );
  const cursors = views.map((view) => new ColumnCursor(view(file).column, file.handle));
  const varying = [...keys.filter((_, i) => isVariable(encoder.keys[i])), ...cursors];
  const columns = views.map(() => new Cells());
  for (let done = 0; done < file.rowCount;) {
    const countMax = Math.min(BLOCK_ROWS_MAX, file.rowCount - done);
    const count = file.read(() => fittingCount(varying, countMax));
    const keyError = file.read(() => {
      for (const [i, cells] of columns.entries()) {
        cells.clear();
        cursors[i].read(count, cells);
      }
      return encoder.read(keys, count);
    });
    if (keyError !== null) throw keyError.inFile(file.path, done);
    addRecords(shuffle, encoder, joinedOrder(columns), file.firstRow + done);
    done += count;
    yield done;
  }
}

function addRecords(shuffle: Shuffle, keys: KeyEncoder, orders: Cells, firstRow: number): void {
  for (let row = 0; row < orders.count; row++) {
    const keyStart = keys.starts[row];
    const keyEnd = keys.starts[row + 1];
    const keyBytes = 4 * (keyEnd - keyStart);
    const orderBytes = orders.endOf(row) - orders.startOf(row);
    const hash = hashOf(keys.words.i32, keyStart, keyEnd, 0);
    const { words, start } = shuffle.add(hash, Math.ceil((HEAD_BYTES + keyBytes + orderBytes) / 4));
    const at = 4 * start;
    words.view.setFloat64(at, firstRow + row, true);
    words.view.setInt32(at + 8, keyBytes, true);
    words.view.setInt32(at + 12, orderBytes, true);
    copyWords(keys.words, keyStart, keyEnd, words, start + HEAD_BYTES / 4);
    copyExactly(
      orders.view,
      orders.startOf(row),
      orderBytes,
      words.view,
      at + HEAD_BYTES + keyBytes,
    );
  }
}

function readRecords(chunk: Uint8Array, keys: ValueSet, rows: LatestRows): void {
  const { view } = new WordBuffer(chunk);
  const pair = new Cells();
  for (let at = 4; at < chunk.length;) {
    const keyEnd = at + HEAD_BYTES + view.getInt32(at + 8, true);
    const end = keyEnd + view.getInt32(at + 12, true);
    pair.clear();
    pair.addBytes(chunk.subarray(at + HEAD_BYTES, keyEnd));
    pair.addBytes(chunk.subarray(keyEnd, end));
    rows.add(keys.add(pair, 0), view.getFloat64(at, true), pair, 1);
    at = 4 * Math.ceil(end / 4) + 4;
  }
}
