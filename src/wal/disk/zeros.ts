// Zero-filling of files, to reserve disk space and to let later writes leave the file size
// unchanged.
import type { DiskFile } from "./disk_interface.ts";

/** A shared buffer, because one per call would stay in memory until the next garbage collection. */
const zeros = new Uint8Array(65_536);

/**
 * Writes `count` zeros at offset `from`. Throws on a disk error, and keeps what was written until
 * then.
 */
export function writeZeros(file: DiskFile, from: number, count: number): void {
  for (let done = 0; done < count; done += zeros.length) {
    file.write(zeros.subarray(0, count - done), from + done);
  }
}
