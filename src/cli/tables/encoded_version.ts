// A version that has exactly the rows of one source.
import type { Directory } from "../../table_format/page_directory.ts";
import { ABSENT } from "../../table_format/page_format.ts";
import type { RowLayout } from "../../table_format/row_layout.ts";
import type { ParquetDataset } from "../parquet/parquet_dataset.ts";
import { REPEATED } from "../rows/key_errors.ts";
import type { ProgressLine } from "../transfer/progress_line.ts";
import type { ColumnFacts } from "./column_facts.ts";
import { EncodedSource } from "./encoded_source.ts";
import { NewVersion, type ReadOptions } from "./new_version.ts";
import { type BuiltPage, PageBuilder } from "./page_builder.ts";
import { PagePlanner } from "./page_planner.ts";
import { Partition } from "./partition.ts";
import { PARTITIONS } from "./shuffle.ts";
import type { TypedColumns } from "./typed_columns.ts";

export class EncodedVersion extends NewVersion {
  readonly sources: readonly ParquetDataset[];
  readonly layout: RowLayout;
  protected readonly facts: readonly ColumnFacts[];
  readonly #source: EncodedSource;

  constructor(table: ParquetDataset, typed: TypedColumns, seed: string, line: ProgressLine) {
    const { hasSuccess } = table.folder;
    super({ ...typed, ...hasSuccess && { hasSuccess } }, seed, line);
    this.sources = [table];
    this.#source = new EncodedSource(table, typed, seed);
    this.layout = this.#source.encoder.layout;
    this.facts = this.#source.encoder.facts;
  }

  get notes(): string[] {
    return this.#source.latestLines;
  }

  /** Yields the pages that the rows have under a directory. */
  *pages(directory: Directory = this.plan): Generator<BuiltPage> {
    const builder = new PageBuilder(this.seed, directory);
    const rows = new Partition(this.#source.shuffle, this.layout);
    for (let partition = 0; partition < PARTITIONS; partition++) {
      rows.load(partition);
      yield* builder.add(rows);
    }
    yield* builder.finish();
  }

  [Symbol.dispose](): void {
    this.#source[Symbol.dispose]();
  }

  protected *steps(options: ReadOptions): Generator<number> {
    const { shuffle } = this.#source;
    yield* this.#source.read(options);
    const rows = new Partition(shuffle, this.layout);
    const planner = new PagePlanner(shuffle);
    this.isChecking = true;
    for (let partition = 0; partition < PARTITIONS; partition++) {
      rows.index(partition, REPEATED);
      for (const key of options.sample?.keysIn(partition) ?? []) {
        key.isFound = rows.find(key.words, 0, key.hash) !== ABSENT;
      }
      planner.add(rows);
      yield 1;
    }
    this.plan = planner.finish();
    this.rowCount = shuffle.rowCount;
  }
}
