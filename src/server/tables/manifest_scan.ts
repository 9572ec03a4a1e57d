// Reads the manifests of all tables in all databases. It parses only those that have changed.
import { joinPieces, startsWith } from "../../bytes/piecewise_bytes.ts";
import { withString } from "../../commands/tables/locked_string.ts";
import { ProcessState } from "../../config/settings.ts";
import type { Engine } from "../../engine/engine.ts";
import type { Work } from "../../runtime/pacing.ts";
import { manifestsAdded } from "../../store/store.ts";
import {
  type Manifest,
  MANIFEST_BYTES_MAX,
  NEW_MANIFEST,
  parseManifest,
  STAMP_BYTES,
} from "../../tables/manifest.ts";
import { TableError } from "../../tables/table_error.ts";
import { type ManifestKey, ManifestKeys } from "./manifest_keys.ts";

/** Stands for a manifest that cannot be parsed. */
export const UNREADABLE: Manifest = { ...NEW_MANIFEST };

export interface WatchedTable {
  readonly name: string;
  /** The database's number as clients see it. */
  readonly database: number;
  readonly slot: number;
  /** It stays the same object until the table changes. */
  readonly manifest: Manifest;
}

export function labelOf({ database, name }: Pick<WatchedTable, "database" | "name">): string {
  return `${database} ${name}`;
}

export interface FoundTables {
  /** In a cluster, those in the slots that the group serves. */
  readonly tables: readonly WatchedTable[];
  /** Those in its other slots, which are being imported, or have just been given away. */
  readonly arriving: readonly WatchedTable[];
  /** False if a manifest may be missing, because it moved or the node reloaded during the scan, or is unreadable. */
  readonly isComplete: boolean;
}

export class ManifestScan {
  readonly #engine: Engine;
  readonly #keys: ManifestKeys;
  readonly #parsed = new WeakMap<ManifestKey, { stamp: Uint8Array; manifest: Manifest }>();

  constructor(engine: Engine) {
    this.#engine = engine;
    this.#keys = new ManifestKeys(engine.store);
  }

  *read(): Work<FoundTables> {
    const { settings, cluster } = this.#engine.services;
    const addedCount = this.#addedCount();
    const loadCount = cluster?.facts?.loads;
    const keys = yield* this.#keys.find();
    const databases = settings.databaseTable();
    const tables: WatchedTable[] = [];
    const arriving: WatchedTable[] = [];
    for (const found of keys) {
      const list = cluster?.slots.listedSlots?.[found.slot] === 0 ? arriving : tables;
      const manifest = this.#manifestAt(found);
      const database = databases.indexOf(found.key.database);
      if (manifest !== null) list.push({ name: found.name, database, slot: found.slot, manifest });
      yield null;
    }
    const isReadable = [...tables, ...arriving].every(({ manifest }) => manifest !== UNREADABLE);
    const isSame = addedCount === this.#addedCount() && loadCount === cluster?.facts?.loads &&
      settings.state === ProcessState.READY;
    return { tables, arriving, isComplete: isReadable && isSame };
  }

  #addedCount(): number {
    return this.#engine.store.shards.reduce((sum, shard) => sum + manifestsAdded(shard), 0);
  }

  #manifestAt(found: ManifestKey): Manifest | null {
    const { store, clock } = this.#engine;
    const known = this.#parsed.get(found);
    const bytes = withString(store, found.key, clock.nowMs(), (value) => {
      if (value === null) return null;
      const isSame = known && value.lengthBytes > STAMP_BYTES && startsWith(value, known.stamp);
      if (isSame) return known.stamp;
      return joinPieces(value, 0, Math.min(value.lengthBytes, MANIFEST_BYTES_MAX));
    });
    if (bytes === null) return null;
    if (bytes === known?.stamp) return known.manifest;
    try {
      const manifest = parseManifest(bytes, found.name);
      this.#parsed.set(found, { stamp: bytes.slice(0, STAMP_BYTES), manifest });
      return manifest;
    } catch (error) {
      TableError.from(error);
      return UNREADABLE;
    }
  }
}
