// The manifests of all tables in all databases.
import { toWallMs } from "../clock.ts";
import { SLICE_MS } from "../commands/context/turns.ts";
import { isSynced } from "../commands/server/wait_commands.ts";
import { erasureLogBytes } from "../commands/tables/erased_rows.ts";
import { TableStore } from "../commands/tables/table_store.ts";
import { ProcessState } from "../config/settings.ts";
import { runPaced, type Work } from "../runtime/pacing.ts";
import { askInternally } from "../server/internal_command.ts";
import { manifestsAdded } from "../store/store.ts";
import { isLoading, type Manifest } from "../table_format/manifest.ts";
import { TableError } from "../table_format/table_error.ts";
import { manifestKey } from "../table_format/table_keys.ts";
import { isPrimary } from "./cluster_group.ts";
import type { FoundTables, Manifests, RewrittenFile, Use, WatchedTable } from "./life/ports.ts";
import { type ManifestKey, ManifestKeys } from "./manifest_keys.ts";
import type { TableHost } from "./table_host.ts";

/** A commit that has found its claim alive ends within this time. */
const CLAIM_GRACE_MS = 2000;
const TABLES_PER_STEP = 64;

export function labelOf({ database, name }: Pick<WatchedTable, "database" | "name">): string {
  return `${database} ${name}`;
}

export class StoredManifests implements Manifests {
  readonly #host: TableHost;
  readonly #keys: ManifestKeys;
  /** By the manifest, or by its key if it cannot be parsed. */
  readonly #known = new WeakMap<Manifest | ManifestKey, WatchedTable>();

  constructor(host: TableHost) {
    this.#host = host;
    this.#keys = new ManifestKeys(host.engine.store);
  }

  async read(): Promise<FoundTables | null> {
    const { store, services } = this.#host.engine;
    if (services.settings.state !== ProcessState.READY) return null;
    const found = await runPaced(this.#scan(), {
      sliceMs: SLICE_MS,
      pause: () => services.yieldToClients(),
      // Waiting for a long script's locks would keep this worker from answering SCRIPT KILL.
      isCancelled: () => store.longScripts.hasAny(services.config.workerCount),
    });
    return found ?? null;
  }

  async sync(): Promise<void> {
    const { ring, settings } = this.#host.engine.services;
    const isStopping = (): boolean => settings.state !== ProcessState.READY;
    if (ring === null || await isSynced(ring, true, isStopping)) return;
    throw new TableError("the WAL cannot be synced");
  }

  async replace({ table, version }: Use, id: string, file: RewrittenFile): Promise<void> {
    const words = [table.name, version.id, id, `${file.bytes}`, `${file.erasedCount}`];
    const reply = await askInternally(this.#host, table.database, [
      "TABLE._FILES",
      "REPLACE",
      ...words,
    ]);
    if ("error" in reply) throw TableError.of(reply.error);
  }

  async trim({ database, name }: WatchedTable): Promise<boolean> {
    return "result" in await askInternally(this.#host, database, ["TABLE._FILES", "TRIM", name]);
  }

  *#scan(): Work<FoundTables> {
    const { services } = this.#host.engine;
    const { settings, cluster } = services;
    const wasPrimary = isPrimary(services);
    const addedCount = this.#addedCount();
    const loadCount = cluster?.facts?.loads;
    const keys = yield* this.#keys.find();
    const databases = settings.databaseTable();
    const tables: WatchedTable[] = [];
    for (let at = 0; at < keys.length; at += TABLES_PER_STEP) {
      const nowMs = this.#host.engine.clock.nowMs();
      for (const found of keys.slice(at, at + TABLES_PER_STEP)) {
        const table = this.#tableAt(found, databases.indexOf(found.key.database), nowMs);
        if (table !== null) tables.push(table);
      }
      yield null;
    }
    const isComplete = addedCount === this.#addedCount() && loadCount === cluster?.facts?.loads &&
      settings.state === ProcessState.READY;
    return { tables, isComplete, isPrimary: wasPrimary };
  }

  #addedCount(): number {
    return this.#host.engine.store.shards.reduce((sum, shard) => sum + manifestsAdded(shard), 0);
  }

  #tableAt(found: ManifestKey, database: number, nowMs: number): WatchedTable | null {
    const { store, services: { cluster } } = this.#host.engine;
    const { name, slot, key } = found;
    const tables = new TableStore(store, key.database, nowMs);
    const manifest = tables.readableManifestOf(name);
    if (manifest === null && tables.copyOf(manifestKey(name), 0) === null) return null;
    const known = this.#known.get(manifest ?? found);
    const isArriving = cluster?.slots.listedSlots?.[slot] === 0;
    const wallMs = toWallMs(nowMs);
    const loadId = this.#loadIdOf(manifest, wallMs);
    const isAbandoned = Boolean(manifest?.claim) && !isLoading(manifest!, wallMs);
    if (
      known?.database === database &&
      known.isArriving === isArriving && known.loadId === loadId &&
      known.isAbandoned === isAbandoned
    ) return known;
    const state = {
      isArriving,
      loadId,
      isAbandoned,
      erasureLogBytes: erasureLogBytes(tables, name),
    };
    const table = { name, database, slot, manifest, ...state };
    this.#known.set(manifest ?? found, table);
    return table;
  }

  #loadIdOf(manifest: Manifest | null, wallMs: number): string | null {
    // A failed WAL rejects every step of a load, even its ABORT, and may need the load's space.
    if (!manifest?.claim || this.#host.engine.services.ring?.isFailed) return null;
    const isAlive = isLoading(manifest, wallMs) || isLoading(manifest, wallMs - CLAIM_GRACE_MS);
    return isAlive ? manifest.claim.id : null;
  }
}
