// Asks the file system for its free and total space.
import { statfsSync } from "node:fs";
import type { DiskRoom } from "./room_plan.ts";

/** The space of the file system that holds `path`; Infinity if it is unknown. */
export function diskRoomOf(path: string): DiskRoom {
  try {
    const { bavail, blocks, bsize } = statfsSync(path);
    if (blocks > 0) return { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
  } catch {
    // Some shared folders do not report it, and the server may lack the permission.
  }
  return { freeBytes: Infinity, totalBytes: Infinity };
}
