// Deletes the files that no manifest names. A finished one stays until that is synced, because a crash
// could otherwise bring back a manifest without its file. In a cluster, JetStream keeps it that long.
import { toWallMs } from "../../clock.ts";
import { isSynced } from "../../commands/server/wait_commands.ts";
import { tableLogLine } from "../../commands/tables/table_log.ts";
import { ProcessState } from "../../config/settings.ts";
import { fileNameOf, parseFileName } from "../../tables/file_format.ts";
import { isFileOf, isLoading } from "../../tables/manifest.ts";
import { isPrimary } from "./cluster/storage_requests.ts";
import type { FoundTables, WatchedTable } from "./manifest_scan.ts";
import type { TableHost } from "./table_host.ts";

/** A commit that has found its claim alive ends within this time. */
const CLAIM_GRACE_MS = 2000;

export class FileCollector {
  /** The backups that are running. */
  holdCount: number = 0;
  /** A cluster's backup holds the files until this time. */
  heldUntilMs: number = 0;
  /** The IDs of the lapsed claims that have been logged. */
  #abandonedIds = new Set<string>();

  constructor(readonly host: TableHost) {}

  /** `candidates` are the unspared files from before the scan, and whether each is finished. */
  async collect(candidates: Map<string, boolean>, found: FoundTables): Promise<void> {
    const { engine: { services: { ring, settings } }, files } = this.host;
    // A failed WAL rejects every step of a load, even its ABORT, and may need the load's space.
    const loads = ring?.isFailed ? [] : this.#runningLoads(found.tables);
    if (!found.isComplete) return;
    for (const { name, manifest } of [...found.tables, ...found.arriving]) {
      for (const { id } of manifest.versions) candidates.delete(fileNameOf(name, id));
    }
    const unnamed = [...candidates].filter(([fileName]) => {
      const { name, id } = parseFileName(fileName)!;
      return !this.host.isOffered(fileName) &&
        !loads.some((load) => load.name === name && isFileOf(load.manifest.claim!.id, id));
    });
    for (const [fileName, isFinished] of unnamed) if (!isFinished) await files.discard(fileName);
    const isHeld = this.holdCount > 0 || performance.now() < this.heldUntilMs;
    if (isHeld || !unnamed.some(([, isFinished]) => isFinished)) return;
    const isStopping = (): boolean => settings.state !== ProcessState.READY;
    if (ring !== null && !await isSynced(ring, true, isStopping)) return;
    const unspared = files.unspared();
    for (const [fileName, isFinished] of unnamed) {
      if (isFinished && unspared.has(fileName)) await files.delete(fileName);
    }
  }

  /** Also logs each abandoned load once. */
  #runningLoads(tables: readonly WatchedTable[]): WatchedTable[] {
    const { clock, services } = this.host.engine;
    const wallMs = toWallMs(clock.nowMs());
    const logged = this.#abandonedIds;
    this.#abandonedIds = new Set();
    return tables.filter(({ name, database, manifest }) => {
      if (manifest.claim === null) return false;
      if (isLoading(manifest, wallMs) || isLoading(manifest, wallMs - CLAIM_GRACE_MS)) return true;
      this.#abandonedIds.add(manifest.claim.id);
      if (!logged.has(manifest.claim.id) && isPrimary(services)) {
        services.log("warning", tableLogLine(name, database, "a load was abandoned"));
      }
      return false;
    });
  }
}
