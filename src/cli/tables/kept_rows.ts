// `--latest` for a versioned table: finds the rows to keep, with one partition in memory at a time.
import { WordBuffer } from "../../tables/word_buffer.ts";
import { Cells } from "../parquet/cells.ts";
import { checkTies } from "../rows/key_check.ts";
import { LatestRows } from "../rows/latest_rows.ts";
import type { ParquetDataset } from "../parquet/parquet_dataset.ts";
import { hashOf, ValueSet } from "../rows/value_set.ts";
import { PARTITIONS, Shuffle } from "./shuffle.ts";

const SLICE_BYTES = 262_144;
/** A record has the row's number as a float64, the lengths of its key and its value, and then both. */
const HEAD_BYTES = 16;
const NULL_LENGTH = -1;
/** It spreads a hash's low bits, which differ most, over those that select a partition. */
const GOLDEN_RATIO = 0x9e3779b1;
const SEPARATOR = 0;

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
  key: readonly string[],
  latest: string,
  allowsTies: boolean,
): Generator<number, KeptRows> {
  table.checkTypes(latest);
  const createRows = (): LatestRows => new LatestRows(latest, table.typesOf(latest));
  let rows = createRows();
  using shuffle = new Shuffle();
  for (const { columns, rowInTable } of table.slices([...key, latest], SLICE_BYTES, Infinity)) {
    addRecords(shuffle, joinedKeys(columns.slice(0, -1)), columns.at(-1)!, rowInTable);
    yield rowInTable / table.rowCount;
  }
  const kept = new KeptRows(table.rowCount);
  for (let partition = 0; partition < PARTITIONS; partition++) {
    const keys = new ValueSet();
    for (const chunk of shuffle.chunksOf(partition)) readRecords(chunk, keys, rows);
    const textOf = (key: number): string =>
      new TextDecoder().decode(keys.bytesOf(key)).split("\0").slice(0, -1).join(", ");
    if (!allowsTies) checkTies(table, rows, textOf);
    for (const row of rows.keptRows) kept.add(row);
    kept.tieCount += rows.tieCount;
    rows = createRows();
    yield 1;
  }
  return kept;
}

/** A key with a null or a zero byte is refused later, so it must stay apart from the valid ones. */
function joinedKeys(columns: readonly Cells[]): Cells {
  const keys = new Cells("BYTES");
  for (let row = 0; row < columns[0].count; row++) {
    const bytes = columns.reduce(
      (sum, cells) => sum + cells.endOf(row) - cells.startOf(row) + 2,
      0,
    );
    let at = keys.begin(bytes);
    for (const cells of columns) {
      if (cells.isNull(row)) keys.bytes[at++] = SEPARATOR;
      at = keys.copyValue(cells, row, at);
      keys.bytes[at++] = SEPARATOR;
    }
    keys.finish(at);
  }
  return keys;
}

function addRecords(shuffle: Shuffle, keys: Cells, values: Cells, firstRow: number): void {
  for (let row = 0; row < keys.count; row++) {
    const key = keys.bytesOf(row);
    const value = values.isNull(row) ? null : values.bytesOf(row);
    const words = Math.ceil((HEAD_BYTES + key.length + (value?.length ?? 0)) / 4);
    const bucket = shuffle.add(Math.imul(hashOf(keys, row), GOLDEN_RATIO), words);
    const { view, u8 } = bucket.words;
    const at = 4 * bucket.start;
    view.setFloat64(at, firstRow + row, true);
    view.setInt32(at + 8, key.length, true);
    view.setInt32(at + 12, value?.length ?? NULL_LENGTH, true);
    u8.set(key, at + HEAD_BYTES);
    if (value !== null) u8.set(value, at + HEAD_BYTES + key.length);
  }
}

function readRecords(chunk: Uint8Array, keys: ValueSet, rows: LatestRows): void {
  const { view } = new WordBuffer(chunk);
  const pair = new Cells("BYTES");
  for (let at = 4; at < chunk.length;) {
    const keyEnd = at + HEAD_BYTES + view.getInt32(at + 8, true);
    const valueLength = view.getInt32(at + 12, true);
    pair.clear();
    pair.addBytes(chunk.subarray(at + HEAD_BYTES, keyEnd));
    if (valueLength === NULL_LENGTH) pair.addNull();
    else pair.addBytes(chunk.subarray(keyEnd, keyEnd + valueLength));
    rows.add(keys.add(pair, 0), view.getFloat64(at, true), pair, 1);
    at = 4 * Math.ceil((keyEnd + Math.max(0, valueLength)) / 4) + 4;
  }
}
