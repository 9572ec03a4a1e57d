// Keeps the tables' metrics current, so that a scrape reads neither keys nor pages. It runs on the
// first worker, which loads it once the store has had a table.
//
// The manifests are read every second. In a cluster, only the primary of a manifest's slot reports.
import { joinPieces } from "../../bytes/piecewise_bytes.ts";
import { toWallMs } from "../../clock.ts";
import { SLICE_MS } from "../../commands/context/turns.ts";
import { withString } from "../../commands/tables/locked_string.ts";
import { MANIFEST_BYTES_MAX } from "../../commands/tables/table_store.ts";
import type { Engine } from "../../engine/engine.ts";
import { TABLES_REPORTED_MAX } from "../../limits.ts";
import { NODE_PRIMARY } from "../../process/shared_cluster_state.ts";
import { runPaced, type Work } from "../../runtime/pacing.ts";
import {
  isLoading,
  type Manifest,
  NEW_MANIFEST,
  parseManifest,
  servedVersion,
} from "../../tables/manifest.ts";
import { TableError } from "../../tables/table_error.ts";
import type { TableFigures } from "../../telemetry/table_figures.ts";
import { type ManifestKey, ManifestKeys } from "./manifest_keys.ts";
import { PageChecks, type WatchedTable } from "./page_checks.ts";

/** Stands for a manifest that cannot be parsed. */
const UNREADABLE: Manifest = { ...NEW_MANIFEST };

export class TableWatch {
  readonly #engine: Engine;
  readonly #fail: (error: unknown) => void;
  readonly #keys: ManifestKeys;
  readonly #checks: PageChecks;
  #isUpdating: boolean = false;

  constructor(engine: Engine, fail: (error: unknown) => void) {
    this.#engine = engine;
    this.#fail = fail;
    this.#keys = new ManifestKeys(engine.store);
    this.#checks = new PageChecks(engine, fail);
  }

  /** Call once a second. Does nothing while the last update runs. */
  async update(): Promise<void> {
    if (this.#isUpdating) return;
    const { store, services } = this.#engine;
    this.#isUpdating = true;
    const tables = await runPaced(this.#readTables(), {
      sliceMs: SLICE_MS,
      pause: () => services.yieldToClients(),
      // Waiting for a long script's locks would keep this worker from answering SCRIPT KILL.
      isCancelled: () => store.longScripts.hasAny(services.config.workerCount),
    });
    this.#isUpdating = false;
    if (tables === undefined) return;
    services.metrics.tables.write(tables.map((table) => this.#figuresOf(table)));
    this.#checks.run(tables).catch(this.#fail);
  }

  *#readTables(): Work<WatchedTable[]> {
    const { settings, cluster } = this.#engine.services;
    // A replica knows its keys too, so that it needs no scan after a failover.
    const keys = yield* this.#keys.find();
    if (cluster !== null && cluster.role !== NODE_PRIMARY) return [];
    const databases = settings.databaseTable();
    const tables: WatchedTable[] = [];
    for (const found of keys) {
      if (tables.length === TABLES_REPORTED_MAX) break;
      if (cluster?.slots.listedSlots?.[found.slot] === 0) continue;
      const manifest = this.#manifestAt(found);
      const database = databases.indexOf(found.key.database);
      if (manifest !== null) tables.push({ name: found.name, database, manifest });
      yield null;
    }
    return tables;
  }

  #manifestAt({ name, key }: ManifestKey): Manifest | null {
    const { store, clock } = this.#engine;
    const bytes = withString(
      store,
      key,
      clock.nowMs(),
      (value) => value && joinPieces(value, 0, Math.min(value.lengthBytes, MANIFEST_BYTES_MAX)),
    );
    try {
      return bytes && parseManifest(bytes, name);
    } catch (error) {
      TableError.from(error);
      return UNREADABLE;
    }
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
