// A file as a version of a table: read and checked whole, before any of its pages is built.
import { sleep } from "../../runtime/sleep.ts";
import { type Directory, PageDirectory } from "../../tables/page_directory.ts";
import { PageScheme, seedOf } from "../../tables/page_format.ts";
import type { RowLayout } from "../../tables/row_layout.ts";
import type { Schema } from "../../tables/schema.ts";
import type { ProgressLine } from "../transfer/progress_line.ts";
import type { ParquetDataset } from "../parquet/parquet_dataset.ts";
import { findLatestRows, type KeptRows } from "./kept_rows.ts";
import type { KeySample } from "./key_sample.ts";
import { checkLiveTypes } from "./live_declaration.ts";
import { buildPages, type BuiltPage } from "./page_builder.ts";
import { type PagePlan, PagePlanner } from "./page_planner.ts";
import { Partition } from "./partition.ts";
import { RowEncoder } from "./row_encoder.ts";
import { PARTITIONS, Shuffle } from "./shuffle.ts";
import type { TypedColumns } from "./typed_columns.ts";

/** Timers and signals get their turn after this time. */
const TURN_MS = 100;

export interface ReadOptions {
  readonly latest?: readonly string[];
  readonly allowsTies: boolean;
  /** It learns which of its keys the file has. */
  readonly sample?: KeySample | null;
  readonly signal?: AbortSignal;
  readonly onProgress?: () => void;
}

export class EncodedVersion implements Disposable {
  /** With `--latest`, the rows that it has kept. */
  kept: KeptRows | null = null;
  /** The part of the work that is done, from 0 to 1. Reading the file counts as half. */
  progress: number = 0;
  /** Whether all rows have been read, and their keys are being checked. */
  isChecking: boolean = false;
  /** It is set by `read()`. */
  plan!: PagePlan;
  readonly #shuffle: Shuffle = new Shuffle();
  readonly #encoder: RowEncoder;

  constructor(
    readonly table: ParquetDataset,
    readonly typed: TypedColumns,
    readonly seed: string,
    readonly line: ProgressLine,
  ) {
    this.#encoder = new RowEncoder(typed, seedOf(seed), this.#shuffle);
  }

  get schema(): Schema {
    const { keys, live } = this.typed;
    const { hasSuccess } = this.table.folder;
    return {
      keys,
      columns: this.#encoder.columns,
      ...live && { live },
      ...hasSuccess && { hasSuccess },
    };
  }

  /** The columns that only their lengths keep out of a matrix, each with a clause that names a row. */
  get unevenColumns(): Map<string, string> {
    return this.#encoder.unevenColumns;
  }

  get layout(): RowLayout {
    return this.#encoder.layout;
  }

  get rowCount(): number {
    return this.#shuffle.rowCount;
  }

  get rowBytes(): number {
    return this.#shuffle.rowBytes;
  }

  /** Reads all rows. Throws if the file cannot be a table. */
  async read(options: ReadOptions): Promise<void> {
    let turnEndsAtMs = performance.now() + TURN_MS;
    for (const part of this.#steps(options)) {
      if (performance.now() < turnEndsAtMs) continue;
      this.progress = Math.max(this.progress, part / 2);
      options.onProgress?.();
      this.line.show(`checking the file: ${Math.floor(100 * part)} %`);
      await sleep(0);
      options.signal?.throwIfAborted();
      turnEndsAtMs = performance.now() + TURN_MS;
    }
  }

  /** Yields the pages that the rows have under a directory. */
  pages(directory: Directory = this.plan): Generator<BuiltPage> {
    const scheme = new PageScheme(this.seed, directory.pageCount, directory.binBits);
    return buildPages(this.#shuffle, this.layout, scheme, new PageDirectory(directory));
  }

  /** Reports that the pages of this many rows are done. */
  reportPages(doneCount: number): void {
    this.progress = (1 + doneCount / Math.max(1, this.rowCount)) / 2;
    this.line.report(doneCount, doneCount / this.rowCount);
  }

  [Symbol.dispose](): void {
    this.#shuffle[Symbol.dispose]();
  }

  /** Yields the progress of each pass, from 0 to 1. */
  *#steps({ latest, allowsTies, sample }: ReadOptions): Generator<number> {
    const { table, typed } = this;
    if (latest !== undefined) {
      this.kept = yield* findLatestRows(table, typed.keys, latest, allowsTies);
    }
    for (const file of table.files()) {
      for (const count of this.#encoder.encode(file, this.kept)) {
        yield (file.firstRow + count) / table.rowCount;
      }
    }
    checkLiveTypes(this.schema);
    const rows = new Partition(this.#shuffle, this.layout);
    const planner = new PagePlanner(this.#shuffle);
    this.isChecking = true;
    for (let partition = 0; partition < PARTITIONS; partition++) {
      rows.checkKeys(partition, sample?.keysIn(partition));
      planner.add(rows);
      yield 1;
    }
    this.plan = planner.finish();
  }
}
