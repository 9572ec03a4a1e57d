// The tables of an import. A server that keeps files gets each table as a load, after all other keys. Any
// other target gets its strings through the `TableGate`.
import { setImmediate } from "node:timers/promises";
import { counted } from "../../config/counted.ts";
import { manifestIn } from "../../tables/manifest.ts";
import { TableError } from "../../tables/table_error.ts";
import { manifestKey } from "../../tables/table_keys.ts";
import { type Endpoint, ErrorReply } from "../client/connection.ts";
import { onStopSignal } from "../stop_signal.ts";
import { CommandBatch } from "./command_batch.ts";
import type { KeyChoice } from "./file_source.ts";
import type { LargeKey, SkippedPart, StoreBatch } from "./import_source.ts";
import { CONNECTIONS, EXISTS, type ImportTally, NO_SUCH_DATABASE } from "./import_target.ts";
import type { Words } from "./log_reader.ts";
import type { ProgressLine } from "./progress_line.ts";
import { RetryingConnection } from "./retrying_connection.ts";
import { DATABASE_MAX } from "./server_source.ts";
import { differenceOf, digestOf, keepsFiles, readDigests } from "./table_comparison.ts";
import { TableGate } from "./table_gate.ts";
import { TableRestore } from "./table_restore.ts";
import { copyablePart, filterTableKeys, hasTableKeys } from "./table_selection.ts";
import { labelOf, type SpooledTable, TableSpool } from "./table_spool.ts";

export interface TableTransferOptions {
  readonly target: Endpoint;
  /** Those of the target's cluster, and none for a single server. */
  readonly primaries: readonly Endpoint[];
  readonly replaces: boolean;
  readonly skip: readonly SkippedPart[];
  readonly tally: ImportTally;
  readonly line: ProgressLine;
}

export class TableTransfer implements Disposable {
  readonly #gate: TableGate;
  readonly #spool: TableSpool = new TableSpool();
  /** The digests of the copied tables that the target already has. */
  readonly #existing = new Map<SpooledTable, string>();
  /** The target is asked only once a table has arrived. */
  #keepsFiles: Promise<boolean> | undefined;
  #isInterrupted: boolean = false;

  constructor(readonly options: TableTransferOptions) {
    this.#gate = new TableGate(options.primaries, options.tally.skipped);
  }

  /** Returns the part of a batch that may be stored now. */
  async filter(batch: CommandBatch | LargeKey, database: number): Promise<CommandBatch | LargeKey> {
    if (!(batch instanceof CommandBatch) || !hasTableKeys(batch)) return batch;
    const { target, skip, tally: { skipped } } = this.options;
    if (skip.includes("tables")) return filterTableKeys(batch, () => false);
    const copied = copyablePart(batch, database, skipped);
    this.#keepsFiles ??= keepsFiles(target);
    if (await this.#keepsFiles) return this.#spool.takeFrom(copied, database);
    return await this.#gate.filter(copied, database);
  }

  /** Puts the whole tables into service, and reports the others. */
  async finish(store: StoreBatch, isSelected: KeyChoice["matches"]): Promise<void> {
    await this.#gate.finish(store, isSelected);
    if (this.#spool.tables.size === 0) return;
    using _signals = onStopSignal(() => {
      this.#isInterrupted = true;
    });
    const tables = this.#spool.tables.values();
    const results = await Promise.allSettled(Array.from({ length: CONNECTIONS }, async () => {
      using link = new RetryingConnection(this.options.target);
      for (const table of tables) await this.#restoreOrReport(table, link);
    }));
    for (const result of results) if (result.status === "rejected") throw result.reason;
    await this.#compareExisting();
  }

  [Symbol.dispose](): void {
    this.#spool[Symbol.dispose]();
  }

  async #restoreOrReport(table: SpooledTable, link: RetryingConnection): Promise<void> {
    try {
      await this.#restore(table, link);
    } catch (error) {
      const reason = `${TableError.from(error).message}, so it was not restored`;
      this.options.tally.skipped.add(reason, table.name, table.database);
    }
  }

  async #restore(table: SpooledTable, link: RetryingConnection): Promise<void> {
    const { replaces, skip, tally, line } = this.options;
    const { name, database } = table;
    if (database > DATABASE_MAX) throw new TableError(NO_SUCH_DATABASE);
    const copied = this.#spool.open(table);
    if (copied.flaw !== null) throw new TableError(copied.flaw);
    if (copied.versions.length === 0) return;
    const ask = async (command: Words): Promise<unknown> => {
      const reply = await link.queryBytes([command], database);
      if (reply instanceof ErrorReply) throw new TableError(reply.reason.replace(/^ERR /, ""));
      return reply;
    };
    const pause = async (percent: number): Promise<void> => {
      line.show(`restoring the table ${name}: ${percent} %`);
      await setImmediate();
      if (this.#isInterrupted) throw new Error("the import was interrupted");
    };
    const own = replaces ? null : await ask(["GET", manifestKey(name)]) as Uint8Array | null;
    // An interrupted restore leaves a manifest without versions.
    if (own !== null && manifestIn(own, name)?.versions.length !== 0) {
      if (skip.includes("existing")) tally.kept++;
      else this.#existing.set(table, digestOf(copied));
      return;
    }
    const damagedCount = await new TableRestore({ ask, pause }, name, copied).run();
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
