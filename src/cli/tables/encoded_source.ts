// The rows of a Parquet source in a table's form, shuffled by their hashes.
import { seedOf } from "../../table_format/page_format.ts";
import type { ParquetDataset } from "../parquet/parquet_dataset.ts";
import { latestLines } from "../rows/summary_lines.ts";
import { findLatestRows, type KeptRows } from "./kept_rows.ts";
import { RowEncoder } from "./row_encoder.ts";
import { Shuffle } from "./shuffle.ts";
import type { TypedColumns } from "./typed_columns.ts";

export interface LatestOptions {
  readonly latest?: readonly string[];
  readonly allowsTies: boolean;
}

export class EncodedSource implements Disposable {
  readonly shuffle: Shuffle = new Shuffle();
  readonly encoder: RowEncoder;
  /** With `--latest`, the rows that it has kept. */
  #kept: KeptRows | null = null;

  /** Without a `table`, it has no rows. */
  constructor(readonly table: ParquetDataset | null, typed: TypedColumns, seed: string) {
    this.encoder = new RowEncoder(typed, seedOf(seed), this.shuffle);
  }

  /** The summary's lines about `--latest`. */
  get latestLines(): string[] {
    if (this.#kept === null) return [];
    return latestLines(this.table!.rowCount - this.shuffle.rowCount, this.#kept.tieCount);
  }

  /** Reads all rows, and yields the progress of each pass, from 0 to 1. */
  *read({ latest, allowsTies }: LatestOptions): Generator<number> {
    const { table, encoder } = this;
    if (table === null) return;
    if (latest !== undefined) {
      this.#kept = yield* findLatestRows(table, encoder.typed.keys, latest, allowsTies);
    }
    for (const file of table.files()) {
      for (const count of encoder.encode(file, this.#kept)) {
        yield (file.firstRow + count) / table.rowCount;
      }
    }
  }

  [Symbol.dispose](): void {
    this.shuffle[Symbol.dispose]();
  }
}
