// The tables of an import. The target gets each of them as a load, after all other keys.
import { counted } from "../../config/counted.ts";
import { manifestIn } from "../../table_format/manifest.ts";
import { TableError } from "../../table_format/table_error.ts";
import { manifestKey, randomId } from "../../table_format/table_keys.ts";
import { type Endpoint, ErrorReply } from "../client/connection.ts";
import { TableTarget } from "../rows/table_target.ts";
import { LoadClaim } from "../tables/load_claim.ts";
import { TableClient } from "../tables/table_client.ts";
import { CommandBatch } from "./command_batch.ts";
import type { LargeKey, SkippedPart } from "./import_source.ts";
import { EXISTS, type ImportTally, NO_SUCH_DATABASE } from "./import_target.ts";
import type { ProgressLine } from "./progress_line.ts";
import { DATABASE_MAX } from "./server_source.ts";
import { differenceOf, digestOf, readDigests } from "./table_comparison.ts";
import { restoreEach, restoreTable } from "./table_restore.ts";
import { copyablePart, filterTableKeys, hasTableKeys } from "./table_selection.ts";
import { labelOf, type SpooledTable, TableSpool } from "./table_spool.ts";

export interface TableTransferOptions {
  readonly target: Endpoint;
  readonly replaces: boolean;
  readonly skip: readonly SkippedPart[];
  readonly tally: ImportTally;
  readonly line: ProgressLine;
}

export class TableTransfer implements Disposable {
  readonly #resources: DisposableStack = new DisposableStack();
  readonly #spool: TableSpool = this.#resources.use(new TableSpool());
  /** By the database. */
  readonly #clients = new Map<number, Promise<TableClient>>();
  /** The digests of the copied tables that the target already has. */
  readonly #existing = new Map<SpooledTable, string>();

  constructor(readonly options: TableTransferOptions) {}

  /** Returns the part of a batch that may be stored now. */
  filter(batch: CommandBatch | LargeKey, database: number): CommandBatch | LargeKey {
    if (!(batch instanceof CommandBatch) || !hasTableKeys(batch)) return batch;
    const { skip, tally: { skipped } } = this.options;
    if (skip.includes("tables")) return filterTableKeys(batch, () => false);
    return this.#spool.takeFrom(copyablePart(batch, database, skipped), database);
  }

  /** Puts the whole tables into service, and reports the others. */
  async finish(): Promise<void> {
    await restoreEach(this.#spool, (table) => this.#restoreOrReport(table));
    await this.#compareExisting();
  }

  [Symbol.dispose](): void {
    this.#resources.dispose();
  }

  async #restoreOrReport(table: SpooledTable): Promise<void> {
    try {
      await this.#restore(table);
    } catch (error) {
      const { message, cause = error } = error as Error;
      if (!(cause instanceof TableError || cause instanceof ErrorReply)) throw error;
      this.options.tally.skipped.add(
        `the table was not restored: ${message}`,
        table.name,
        table.database,
      );
    }
  }

  async #restore(table: SpooledTable): Promise<void> {
    const { target, replaces, skip, tally, line } = this.options;
    const { name, database } = table;
    if (database > DATABASE_MAX) throw new TableError(NO_SUCH_DATABASE);
    const copied = this.#spool.open(table);
    if (copied.flaw !== null) throw new TableError(copied.flaw);
    if (copied.versions.length === 0) return;
    const client = await this.#clients.getOrInsertComputed(
      database,
      async () => this.#resources.use(new TableClient(await TableTarget.find(target, database))),
    );
    const own = replaces
      ? null
      : await client.ask(name, ["GET", manifestKey(name)]) as Uint8Array | null;
    // An interrupted restore leaves a manifest without versions.
    if (own !== null && manifestIn(own, name)?.versions.length !== 0) {
      if (skip.includes("existing")) tally.kept++;
      else this.#existing.set(table, digestOf(copied));
      return;
    }
    await using claim = new LoadClaim(client, name, randomId());
    const show = (): void =>
      line.show(`restoring the table ${name}: ${Math.floor(100 * claim.progress())} %`);
    const damagedCount = await restoreTable(claim, copied, show);
    tally.tables++;
    if (damagedCount === 0) return;
    const pages = counted(damagedCount, "damaged page");
    tally.skipped.add(`the table was restored, but its copy has ${pages}`, name, database);
  }

  async #compareExisting(): Promise<void> {
    if (this.#existing.size === 0) return;
    const { target, tally } = this.options;
    const labels = new Set(this.#existing.keys().map((it) => labelOf(it.database, it.name)));
    const actual = await readDigests(target, null, labels);
    for (const [{ database, name }, digest] of this.#existing) {
      const difference = differenceOf(digest, actual.get(labelOf(database, name)));
      if (difference === null) tally.kept++;
      else tally.skipped.add(`${EXISTS}: ${difference}`, name, database);
    }
  }
}
