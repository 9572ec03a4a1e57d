// Keeps the tables' metrics current, so that a scrape reads neither keys nor pages.
import { toWallMs } from "../../clock.ts";
import { erasedCountOf, isRewritePending } from "../../commands/tables/erased_rows.ts";
import { isResident } from "../../commands/tables/resident_versions.ts";
import { badPagesOf } from "../../commands/tables/scrub_results.ts";
import { TABLES_REPORTED_MAX } from "../../limits.ts";
import { fileNameOf } from "../../tables/file_format.ts";
import { hasFiles, isLoading, servedVersion, totalBytesOf } from "../../tables/manifest.ts";
import type { TableFigures } from "../../telemetry/table_figures.ts";
import { FooterChecks } from "./footer_checks.ts";
import { UNREADABLE, type WatchedTable } from "./manifest_scan.ts";
import type { Rewrites } from "./rewrites.ts";
import type { TableHost } from "./table_host.ts";

export class TableWatch {
  readonly #host: TableHost;
  readonly #rewrites: Rewrites;
  readonly #checks: FooterChecks;

  constructor(host: TableHost, rewrites: Rewrites) {
    this.#host = host;
    this.#rewrites = rewrites;
    this.#checks = new FooterChecks(host);
  }

  /** Takes all tables, every second and after each change. */
  follow(all: readonly WatchedTable[]): void {
    const { engine, fail } = this.#host;
    const tables = all.slice(0, TABLES_REPORTED_MAX);
    engine.services.metrics.tables.write(tables.map((table) => this.#figuresOf(table)));
    const files = tables.filter(({ manifest }) => hasFiles(manifest))
      .flatMap(({ name, manifest }) => manifest.versions.map((version) => ({ name, version })));
    this.#checks.run(files).catch(fail);
  }

  #figuresOf(table: WatchedTable): TableFigures {
    const { clock, services } = this.#host.engine;
    const { name, database, manifest } = table;
    const { versions } = manifest;
    const served = servedVersion(manifest);
    const checks = versions.map(({ id }) => this.#checks.isDamaged(fileNameOf(name, id)));
    const isDamaged = manifest === UNREADABLE || checks.includes(true) ||
      this.#host.hasLost(table) ||
      versions.some(({ id }) => badPagesOf(services, fileNameOf(name, id)) > 0);
    return {
      name,
      database,
      version: served?.number ?? null,
      loadedAtMs: served?.loadedAtMs ?? null,
      rowCount: served ? served.rowCount - erasedCountOf(served) : null,
      bytes: served?.bytes ?? null,
      isResident: served && hasFiles(manifest)
        ? isResident(services, fileNameOf(name, served.id))
        : null,
      diskBytes: hasFiles(manifest) ? totalBytesOf(versions) : null,
      pendingRewrites: versions.filter(isRewritePending).length,
      hasFailedRewrite: versions.some((version) => this.#rewrites.hasFailed(version)),
      maxAgeS: manifest.maxAgeS || null,
      isDamaged: !isDamaged && checks.includes(undefined) ? null : isDamaged,
      isAbandoned: manifest.claim !== null && !isLoading(manifest, toWallMs(clock.nowMs())),
    };
  }
}
