// Follows the tables' changes, and reports on them: in the metrics, in the log, and to the cluster thread.
import { erasedCountOf, isRewritePending } from "../commands/tables/erased_rows.ts";
import { tableLogLine } from "../commands/tables/table_log.ts";
import { TABLES_REPORTED_MAX } from "../limits.ts";
import {
  hasFiles,
  hasSameVersions,
  NEW_MANIFEST,
  servedVersion,
  totalBytesOf,
} from "../table_format/manifest.ts";
import type { TableFigures } from "../telemetry/table_figures.ts";
import type { TableChanges, WatchedTable } from "./life/ports.ts";
import type { Scheduler } from "./life/scheduler.ts";
import { labelOf } from "./stored_manifests.ts";
import type { TableHost } from "./table_host.ts";

export class TableWatch {
  /** By `labelOf()`: the tables whose erasure logs may have needless IDs. */
  readonly #untrimmed = new Map<string, WatchedTable>();
  #reportedChangeCount: number = -1;

  constructor(readonly host: TableHost, readonly life: Scheduler) {}

  follow({ added, removed }: TableChanges): void {
    const { inventory, ports: { manifests, fail } } = this.life;
    const before = new Map(removed.map((table) => [labelOf(table), table]));
    for (const table of added) this.#noteChange(table, before.get(labelOf(table)));
    for (const [label, table] of inventory.scan.isPrimary ? this.#untrimmed : []) {
      this.#untrimmed.delete(label);
      manifests.trim(table).then((isDone) => isDone || this.#untrimmed.set(label, table)).catch(
        fail,
      );
    }
  }

  report(): void {
    const { metrics, cluster } = this.host.engine.services;
    const { inventory: { tables }, changeCount } = this.life;
    if (changeCount === this.#reportedChangeCount) return;
    this.#reportedChangeCount = changeCount;
    metrics.tables.write(tables.slice(0, TABLES_REPORTED_MAX).map((it) => this.#figuresOf(it)));
    if (cluster === null) return;
    const lacked = this.life.inventory.files.filter((it) =>
      it.isServed && (!it.isFinished || it.isBad)
    );
    const stuck = lacked.find(({ downloadProblem }) => downloadProblem !== null);
    const problem = stuck?.logLine(
      `is served, but its file cannot be downloaded: ${stuck.downloadProblem}`,
    );
    cluster.noteLackedFiles(lacked.length, problem ?? null);
  }

  #noteChange(table: WatchedTable, before: WatchedTable | undefined): void {
    const { name, database, manifest, isAbandoned } = table;
    const { isPrimary } = this.life.inventory.scan;
    const warn = (text: string): void =>
      this.host.engine.services.log("warning", tableLogLine(name, database, text));
    if (manifest === null) {
      if (before?.manifest === null) return;
      return warn("its manifest cannot be read, so its files stay until the table is dropped");
    }
    if (isPrimary && isAbandoned && !before?.isAbandoned) warn("a load was abandoned");
    // Erased IDs become needless when a version is rewritten or dropped.
    const isSame = before?.manifest && hasSameVersions(before.manifest, manifest);
    if (table.erasureLogBytes > 0 && !isSame && !table.isArriving) {
      this.#untrimmed.set(labelOf(table), table);
    }
  }

  #figuresOf(table: WatchedTable): TableFigures {
    const { name, database } = table;
    const manifest = table.manifest ?? NEW_MANIFEST;
    const { versions } = manifest;
    const served = servedVersion(manifest);
    const files = this.life.inventory.filesOf(table);
    const servedFile = files.find(({ id }) => id === served?.id);
    const isDamaged = table.manifest === null ||
      files.some((file) => file.isBad || file.downloadProblem !== null);
    const isChecked = files.every(({ copy }) => copy === "intact");
    return {
      name,
      database,
      version: served?.number ?? null,
      loadedAtMs: served?.loadedAtMs ?? null,
      rowCount: served ? served.rowCount - erasedCountOf(served) : null,
      bytes: served?.bytes ?? null,
      isResident: servedFile ? ["ahead", "resident"].includes(servedFile.memory) : null,
      diskBytes: hasFiles(manifest) ? totalBytesOf(versions) : null,
      pendingRewrites: versions.filter(isRewritePending).length,
      hasFailedRewrite: files.some(({ rewriteProblem }) => rewriteProblem !== null),
      maxAgeS: manifest.maxAgeS || null,
      isDamaged: isDamaged || isChecked ? isDamaged : null,
      isAbandoned: table.isAbandoned,
    };
  }
}
