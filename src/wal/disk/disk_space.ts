// The free and total space of a file system.
import { statfsSync } from "node:fs";
import type { DiskSpace } from "./space_policy.ts";

/** The type of a file system in memory, on Linux. */
const TMPFS = 0x01021994;

/** Returns the space of the file system that holds `path`, or Infinity if it is unknown. */
export function diskSpaceOf(path: string): DiskSpace {
  try {
    const { bavail, blocks, bsize } = statfsSync(path);
    if (blocks > 0) return { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
  } catch {
    // Some shared folders do not support statfs, and the server may lack the permission.
  }
  return { freeBytes: Infinity, totalBytes: Infinity };
}

/** Returns whether files in `path` take memory, as far as that is known. */
export function isInMemory(path: string): boolean {
  try {
    return statfsSync(path).type === TMPFS;
  } catch {
    return false;
  }
}
