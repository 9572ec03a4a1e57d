// A version that a load or an update makes. Its rows are read and checked whole, before any page is built.
import { sleep } from "../../runtime/sleep.ts";
import type { Schema } from "../../table_format/schema.ts";
import type { ParquetDataset } from "../parquet/parquet_dataset.ts";
import type { ProgressLine } from "../transfer/progress_line.ts";
import type { ColumnFacts } from "./column_facts.ts";
import type { LatestOptions } from "./encoded_source.ts";
import type { KeySample } from "./key_sample.ts";
import { checkLiveTypes } from "./live_declaration.ts";
import type { BuiltPage } from "./page_builder.ts";
import type { PagePlan } from "./page_planner.ts";

/** Timers and signals get their turn after this time. */
const TURN_MS = 100;

export interface ReadOptions extends LatestOptions {
  /** It learns which of its keys the version has. */
  readonly sample?: KeySample | null;
  readonly signal?: AbortSignal;
  readonly onProgress?: () => void;
}

export abstract class NewVersion implements Disposable {
  /** The part of the work that is done, from 0 to 1. Reading and checking count as half. */
  progress: number = 0;
  /** Whether the sources have been read, and their keys are being checked. */
  isChecking: boolean = false;
  /** They are set by `read()`. */
  plan!: PagePlan;
  rowCount!: number;
  abstract readonly sources: readonly ParquetDataset[];
  /** The summary's last lines. */
  abstract readonly notes: readonly string[];
  protected abstract readonly facts: readonly ColumnFacts[];

  /** `frame` is the part of the schema that does not depend on the rows. */
  constructor(
    readonly frame: Omit<Schema, "columns">,
    readonly seed: string,
    readonly line: ProgressLine,
  ) {}

  get schema(): Schema {
    const { keys, live, hasSuccess } = this.frame;
    const columns = this.facts.map((facts) => facts.describe(this.rowCount));
    return { keys, columns, ...live && { live }, ...hasSuccess && { hasSuccess } };
  }

  /** The columns that only their lengths keep out of a matrix, each with a clause that names a row. */
  get unevenColumns(): Map<string, string> {
    return new Map(this.facts.flatMap(({ column, lengths }) => {
      const reason = lengths?.unevenness;
      return reason ? [[column.name, reason]] : [];
    }));
  }

  /** Reads all rows. Throws if they cannot be a table. */
  async read(options: ReadOptions): Promise<void> {
    let turnEndsAtMs = performance.now() + TURN_MS;
    for await (const part of this.steps(options)) {
      if (performance.now() < turnEndsAtMs) continue;
      this.progress = Math.max(this.progress, part / 2);
      options.onProgress?.();
      this.line.show(`checking the rows: ${Math.floor(100 * part)} %`);
      await sleep(0);
      options.signal?.throwIfAborted();
      turnEndsAtMs = performance.now() + TURN_MS;
    }
    checkLiveTypes(this.schema);
  }

  /** Reports that the pages of this many rows are done. */
  reportPages(doneCount: number): void {
    this.progress = (1 + doneCount / Math.max(1, this.rowCount)) / 2;
    this.line.report(doneCount, doneCount / this.rowCount);
  }

  /** Yields the pages of the plan. */
  abstract pages(): Iterable<BuiltPage> | AsyncIterable<BuiltPage>;

  abstract [Symbol.dispose](): void;

  /** Does the work of `read()`, and yields the progress of each pass, from 0 to 1. */
  protected abstract steps(options: ReadOptions): Iterable<number> | AsyncIterable<number>;
}
