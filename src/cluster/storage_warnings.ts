// The warnings that a shard group's snapshots are outgrowing its storage in JetStream.
import { formatMemorySize } from "../config/memory_size.ts";
import { SpaceWarning } from "../persistence/space_warning.ts";
import type { StorageUsage } from "./migration/group_snapshots.ts";
import type { NodeOptions } from "./node_options.ts";

/** With space for three, the log has its share, and the next snapshot only just fits. */
const SNAPSHOTS_WANTED = 4;
/** A store that is only slightly above its limit stays below this ratio. */
const OUTGROWN_RATIO = 9 / 8;

export class StorageWarnings {
  readonly #spaceWarning = new SpaceWarning("JetStream", SNAPSHOTS_WANTED);
  #hasOutgrownMemory = false;

  constructor(readonly options: Pick<NodeOptions, "store" | "settings" | "serverLog">) {}

  /** Logs a warning if one is due. `usage` must be what JetStream has reported. */
  check(usage: StorageUsage, lastSnapshotBytes: number, nextSnapshotBytes: number): void {
    const { logBytes, logBytesMax, freeBytes, snapshotsFreeBytes } = usage;
    const spaceBytes = lastSnapshotBytes +
      Math.min(freeBytes + logBytes, snapshotsFreeBytes + logBytesMax);
    const warning = spaceBytes === Infinity
      ? this.#checkUnknownSpace()
      : this.#spaceWarning.check(spaceBytes, nextSnapshotBytes);
    if (warning !== null) this.options.serverLog("warning", warning);
  }

  /** NATS hides a server's own limit from its clients, and that may be sized by `maxmemory`. */
  #checkUnknownSpace(): string | null {
    const { store, settings: { maxmemoryBytes } } = this.options;
    const snapshotBytes = store.uncompressedBytes();
    if (this.#hasOutgrownMemory || snapshotBytes <= maxmemoryBytes * OUTGROWN_RATIO) return null;
    this.#hasOutgrownMemory = true;
    const fullBytes = snapshotBytes * Math.max(1, maxmemoryBytes / store.account.usedBytes);
    return "snapshots are outgrowing maxmemory: when it is full, this group needs " +
      `${formatMemorySize(SNAPSHOTS_WANTED * fullBytes)} in JetStream; check NATS's ` +
      "max_file_store, or reserve that space with --cluster-max-bytes";
  }
}
