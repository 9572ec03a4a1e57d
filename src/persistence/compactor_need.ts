// Decides when a server with a new data directory needs its snapshot thread, which takes 14 MB.
import type { Clock } from "../clock.ts";
import { SHORT_LOG_BYTES_MIN } from "../limits.ts";
import { LOG_WORKING, type Ring } from "../wal/ring.ts";
import { FSYNC_ALWAYS } from "../wal/wal_state.ts";
import type { SnapshotAge } from "./snapshot_age.ts";

/**
 * Whether `WalCompactor.check()` may have any work. Each of its tasks has a weaker condition here,
 * because the exact ones need the compactor's state and access to the disk.
 */
export function needsCompactor(
  ring: Ring,
  clock: Pick<Clock, "steppedBackMs">,
  age: SnapshotAge,
): boolean {
  age.followWal();
  return ring.state !== LOG_WORKING || ring.fsync === FSYNC_ALWAYS || ring.isSpaceMissing ||
    ring.number("segmentBytes") + ring.patchReplayBytes >=
      Math.min(SHORT_LOG_BYTES_MIN, ring.compactBytesMin) ||
    ring.number("bytes") >= SHORT_LOG_BYTES_MIN || clock.steppedBackMs > 0 || age.isDue;
}
