// Keeps the tables' metrics current, so that a scrape reads neither keys nor pages.
import { toWallMs } from "../../clock.ts";
import type { Engine } from "../../engine/engine.ts";
import { TABLES_REPORTED_MAX } from "../../limits.ts";
import { isLoading, servedVersion } from "../../tables/manifest.ts";
import type { TableFigures } from "../../telemetry/table_figures.ts";
import { UNREADABLE, type WatchedTable } from "./manifest_scan.ts";
import { PageChecks } from "./page_checks.ts";
import type { TableHost } from "./table_host.ts";

export class TableWatch {
  readonly #engine: Engine;
  readonly #fail: (error: unknown) => void;
  readonly #checks: PageChecks;

  constructor({ engine, fail }: TableHost) {
    this.#engine = engine;
    this.#fail = fail;
    this.#checks = new PageChecks(engine, fail);
  }

  /** Takes all tables, every second and after each change. */
  follow(all: readonly WatchedTable[]): void {
    const tables = all.slice(0, TABLES_REPORTED_MAX);
    this.#engine.services.metrics.tables.write(tables.map((table) => this.#figuresOf(table)));
    this.#checks.run(tables).catch(this.#fail);
  }

  #figuresOf(table: WatchedTable): TableFigures {
    const { name, database, manifest } = table;
    const served = servedVersion(manifest);
    const checks = manifest.versions.map(({ id }) => this.#checks.resultOf(table, id));
    const isDamaged = manifest === UNREADABLE || checks.some((check) => check?.isDamaged);
    const wallMs = toWallMs(this.#engine.clock.nowMs());
    return {
      name,
      database,
      version: served?.number ?? null,
      loadedAtMs: served?.loadedAtMs ?? null,
      rowCount: served ? this.#checks.resultOf(table, served.id)?.rowCount ?? null : null,
      bytes: served?.bytes ?? null,
      maxAgeS: manifest.maxAgeS || null,
      isDamaged: !isDamaged && checks.includes(undefined) ? null : isDamaged,
      isAbandoned: manifest.claim !== null && !isLoading(manifest, wallMs),
    };
  }
}
