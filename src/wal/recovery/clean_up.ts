// The cleanup between recovery and the first new segment. It syncs what was read, truncates a torn
// write, and deletes obsolete files. After a crash at any step, the directory recovers to the same
// data.
import type { Disk } from "../disk/disk_interface.ts";
import type { Recovered } from "./recovery.ts";

/** Prepares the recovered directory for new writes. Throws on a disk error. */
export function cleanUp(disk: Disk, { cut, dropped, segments }: Recovered["ok"]): void {
  // After a process crash, the page cache may hold unsynced records. They have been loaded and will
  // be served to clients, so they must be made durable.
  const last = segments.at(-1);
  if (last !== undefined) {
    const file = disk.open(last);
    try {
      if (cut !== null) file.truncate(cut.offset);
      file.sync();
    } finally {
      file.close();
    }
  }
  // The snapshot's name must be durable before the files that it replaces are deleted.
  disk.syncDirectory();
  for (const name of dropped) disk.remove(name);
  // Delete the incomplete files of an earlier run, including its prefilled segment.
  for (const name of disk.list()) if (name.endsWith(".tmp")) disk.remove(name);
  disk.syncDirectory();
}
