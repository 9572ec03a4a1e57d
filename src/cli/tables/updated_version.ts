// A version that has the served rows after an update.
//
// The served file is read once to check and plan the new one, and again to build it. So no temporary file
// holds the table, and the pages are as full as those of a whole load.
import { counted } from "../../config/counted.ts";
import { ABSENT } from "../../table_format/page_format.ts";
import { RowLayout } from "../../table_format/row_layout.ts";
import type { ParquetDataset } from "../parquet/parquet_dataset.ts";
import type { ProgressLine } from "../transfer/progress_line.ts";
import { ColumnFacts } from "./column_facts.ts";
import { EncodedSource } from "./encoded_source.ts";
import type { LoadClaim } from "./load_claim.ts";
import { NewVersion, type ReadOptions } from "./new_version.ts";
import { type BuiltPage, PageBuilder } from "./page_builder.ts";
import { PagePlanner, type RowsSize } from "./page_planner.ts";
import { Partition } from "./partition.ts";
import { type MergeCounts, RowMerge } from "./row_merge.ts";
import { countRun } from "./run_counting.ts";
import { ServedRows } from "./served_rows.ts";
import type { ServedVersion } from "./served_version.ts";
import type { TypedColumns } from "./typed_columns.ts";

/** The rows that estimate the version's size. Either bound gives an error of a few percent at most. */
const SAMPLE_ROWS = 16_384;
const SAMPLE_BYTES = 32 * 2 ** 20;

export interface UpdateSources {
  readonly changes: ParquetDataset | null;
  /** The served columns that the changes have. */
  readonly typed: TypedColumns;
  readonly deletions: ParquetDataset | null;
}

export class UpdatedVersion extends NewVersion {
  readonly sources: readonly ParquetDataset[];
  protected readonly facts: readonly ColumnFacts[];
  readonly #changes: EncodedSource;
  readonly #deletions: EncodedSource;
  #counts!: MergeCounts;

  constructor(
    readonly served: ServedVersion,
    { changes, typed, deletions }: UpdateSources,
    readonly claim: LoadClaim,
    line: ProgressLine,
  ) {
    super(served.schema, served.nextSeed, line);
    this.sources = [changes, deletions].filter((source) => source !== null);
    this.facts = served.schema.columns.map((column) => new ColumnFacts(column));
    this.#changes = new EncodedSource(changes, typed, this.seed);
    this.#deletions = new EncodedSource(deletions, { keys: typed.keys, columns: [] }, this.seed);
  }

  get notes(): string[] {
    const { added, changed, unchanged, deleted, deletions } = this.#counts;
    const missed = counted(deletions - deleted, "deletion");
    return [
      `${counted(added, "row")} added, ${changed} changed, ${unchanged} unchanged, ` +
      `${deleted} deleted; ${missed} found no row`,
      ...this.#changes.latestLines,
    ];
  }

  async *pages(): AsyncGenerator<BuiltPage> {
    const builder = new PageBuilder(this.seed, this.plan);
    for await (const run of this.#newMerge().runs()) yield* builder.add(run);
    yield* builder.finish();
  }

  [Symbol.dispose](): void {
    this.#changes[Symbol.dispose]();
    this.#deletions[Symbol.dispose]();
  }

  protected async *steps(options: ReadOptions): AsyncGenerator<number> {
    const readCount = this.sources.reduce((sum, { rowCount }) => sum + rowCount, 0);
    const readShare = readCount / Math.max(1, readCount + this.served.rowCount);
    for (const part of this.#changes.read(options)) yield part * readShare;
    for (const _ of this.#deletions.read({ allowsTies: true })) yield readShare;
    this.isChecking = true;
    const planner = new PagePlanner(await this.#estimateSize());
    const nullable = this.#nullableColumns();
    const merge = this.#newMerge();
    this.rowCount = 0;
    for await (const run of merge.runs()) {
      planner.add(run);
      countRun(run, this.facts, nullable);
      this.rowCount += run.count;
      for (const key of options.sample?.keysIn(merge.partition) ?? []) {
        key.isFound = merge.deletions.find(key.words, 0, key.hash) === ABSENT;
      }
      yield readShare + (1 - readShare) * merge.share;
    }
    this.plan = planner.finish();
    this.#counts = merge.counts;
  }

  /** The first runs are a random sample, because a seeded hash has placed their rows. */
  async #estimateSize(): Promise<RowsSize> {
    const merge = this.#newMerge();
    let rowCount = 0;
    let rowBytes = 0;
    for await (const run of merge.runs()) {
      rowCount += run.count;
      rowBytes += run.rowBytes;
      if (rowCount >= SAMPLE_ROWS || rowBytes >= SAMPLE_BYTES) break;
    }
    const { share } = merge;
    return { rowCount: Math.round(rowCount / share), rowBytes: Math.round(rowBytes / share) };
  }

  /** A column that the changes lack is null in their new rows. */
  #nullableColumns(): boolean[] {
    const { encoder: { facts }, shuffle: { rowCount } } = this.#changes;
    const nullCounts = new Map(facts.map(({ column, nullCount }) => [column.name, nullCount]));
    return this.served.schema.columns.map(({ name, nullCount }) =>
      nullCount + (nullCounts.get(name) ?? rowCount) > 0
    );
  }

  #newMerge(): RowMerge {
    const { served: { number, schema }, claim: { client, name } } = this;
    const [changes, deletions] = [this.#changes, this.#deletions]
      .map(({ shuffle, encoder }) => new Partition(shuffle, encoder.layout));
    const served = new ServedRows(client, name, number, new RowLayout(schema));
    return new RowMerge(served, changes, deletions);
  }
}
