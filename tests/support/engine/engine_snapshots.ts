// Writes the snapshot of an engine in this thread, and loads it into another.
import assert from "node:assert/strict";
import { EntryLoader } from "../../../src/persistence/entry_loader.ts";
import { type SnapshotPart, writeSnapshot } from "../../../src/persistence/snapshot_writer.ts";
import { KEY_BYTES_BOUND } from "../../../src/config/flags.ts";
import type { Store } from "../../../src/store/store.ts";
import { scanFile } from "../../../src/wal/files/file_scan.ts";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { ByteDisk } from "../faults/byte_disk.ts";
import type { EnginePath } from "./engine_path.ts";
import { SERVER_ID } from "./log_maker.ts";

/** Returns a directory with only a snapshot of the server. */
export function snapshotOf(
  { engine }: EnginePath,
  options: { part?: SnapshotPart } = {},
): ByteDisk {
  const disk = new ByteDisk();
  const { temporaryName, name } = writeSnapshot({
    ...options,
    disk,
    store: engine.store,
    serverId: SERVER_ID,
    sequence: 1,
    table: engine.services.settings.databaseTable(),
    pause(): void {},
  });
  disk.rename(temporaryName, name);
  return disk;
}

/** Returns the effects of each record in a result of `snapshotOf()`. */
export function recordsOf(disk: ByteDisk): Uint8Array[] {
  const records: Uint8Array[] = [];
  scanFile(disk.openToRead(disk.list()[0]), (bytes, start, end) => {
    records.push(bytes.slice(start, end));
  });
  return records;
}

export function snapshotBytesOf(path: EnginePath): number {
  const disk = snapshotOf(path);
  return disk.bytesOf(disk.list()[0]).length;
}

/** Loads a directory without a pass that packs rows. */
export function loadInto(
  store: Store,
  disk: ByteDisk,
  Loader: typeof EntryLoader = EntryLoader,
): void {
  const result = recover(disk, new Loader(store, KEY_BYTES_BOUND));
  assert.ok("ok" in result, JSON.stringify(result));
}
