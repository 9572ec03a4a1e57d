// A snapshot that stops while it writes a key, so that a command meets it at a repeatable point.
import { writeSnapshot } from "../../../src/persistence/snapshot_writer.ts";
import { record, type Shard, type Store } from "../../../src/store/store.ts";
import type { DiskFile } from "../../../src/wal/disk/disk_interface.ts";
import { SERVER_ID } from "../../../tests/support/engine/log_maker.ts";
import { ByteDisk } from "../../../tests/support/faults/byte_disk.ts";

const ABANDONED: Error = new Error("the snapshot was abandoned");
const TABLE: Uint8Array = Uint8Array.from({ length: 16 }, (_, i) => i);

class WatchedDisk extends ByteDisk {
  constructor(readonly onFileWrite: () => void) {
    super();
  }

  override create(name: string): DiskFile {
    return Object.assign(super.create(name), { write: this.onFileWrite });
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
export function duringSnapshot(store: Store, run: () => void): void {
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
    const disk: WatchedDisk = new WatchedDisk(pause);
    writeSnapshot({ disk, store, serverId: SERVER_ID, sequence: 1, table: TABLE, pause });
    run();
  } catch (error) {
    if (error !== ABANDONED) throw error;
  } finally {
    Object.assign(store, { scanShard });
  }
}
