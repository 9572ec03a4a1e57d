// A snapshot that stops while it writes a key, so that a command meets it at a repeatable point.
import { record, type Shard, type Store } from "../../../src/store/store.ts";
import type { DiskFile } from "../../../src/wal/disk/disk_interface.ts";
import type { LoggedPath } from "../../../tests/support/engine/logged_path.ts";
import { ByteDisk } from "../../../tests/support/faults/byte_disk.ts";

const ABANDONED: Error = new Error("the snapshot was abandoned");

/** Discards all writes, and reports those of snapshots. */
export class WatchedDisk extends ByteDisk {
  onSnapshotWrite: () => void = () => {};

  override create(name: string): DiskFile {
    const write: () => void = name.startsWith("snapshot-") ? this.onSnapshotWrite : () => {};
    return Object.assign(super.create(name), { write });
  }
}

function isKeyK(shard: Shard, ref: number): boolean {
  return record.keyBytesOf(shard, ref) === 1 &&
    shard.u8[record.keyStartOf(shard, ref)] === "k".charCodeAt(0);
}

/**
 * Calls `run()` once a snapshot has reached the key `k`, or after the snapshot if there is no such
 * key. A large string is then pinned, and a large collection partly written. The snapshot ends
 * when `run()` returns, so a command that waits for it can finish.
 */
export function duringSnapshot(logged: LoggedPath<WatchedDisk>, run: () => void): void {
  const store: Store = logged.path.engine.store;
  const scanShard: Store["scanShard"] = store.scanShard;
  let isReached: boolean = false;
  const watchedScan: Store["scanShard"] = (shard, cursor, chains, visit) =>
    scanShard.call(store, shard, cursor, chains, (shard, ref, ...rest) => {
      if (isKeyK(shard, ref)) isReached = true;
      return visit(shard, ref, ...rest);
    });
  const pause = (): void => {
    if (!isReached) return;
    run();
    throw ABANDONED;
  };
  Object.assign(store, { scanShard: watchedScan });
  try {
    logged.disk.onSnapshotWrite = pause;
    logged.compact(pause);
    run();
  } catch (error) {
    if (error !== ABANDONED) throw error;
  } finally {
    Object.assign(store, { scanShard });
  }
}
