// Renames an RDB file once it is imported. The server never updates the file, so under its old name
// a script would keep copying it as a backup.
//
// Until the rename has succeeded, a marker identifies the file. A later start thus knows it from a dump
// that was restored since, whatever its modification time.
import { createHash } from "node:crypto";
import { join } from "node:path";
import type { Logger } from "../process/logger.ts";
import { DirectoryDisk } from "../wal/disk/disk.ts";
import { namesIn } from "./redis_data.ts";

export const IMPORTED_MARKER = "IMPORTED";
/** The start of an RDB file has the time of its creation, and the end has its checksum. */
const SAMPLE_BYTES = 4096;

/** Returns the text of the marker for the file. If it is unreadable, the import reports why. */
export function fingerprintOf(path: string): string {
  try {
    const { isFile, size } = Deno.statSync(path);
    if (!isFile) return "not a regular file\n";
    using file = Deno.openSync(path, { read: true });
    const hash = createHash("sha1");
    for (const offset of [0, Math.max(0, size - SAMPLE_BYTES)]) {
      const sample = new Uint8Array(SAMPLE_BYTES);
      file.seekSync(offset, Deno.SeekMode.Start);
      file.readSync(sample);
      hash.update(sample);
    }
    return `${size} bytes, ${hash.digest("hex")}\n`;
  } catch {
    return "unreadable\n";
  }
}

/** Returns whether the file has been imported, and is still to be renamed. */
export function isImported(directory: string, path: string): boolean {
  return namesIn(directory).includes(IMPORTED_MARKER) &&
    Deno.readTextFileSync(join(directory, IMPORTED_MARKER)) === fingerprintOf(path);
}

/** Renames the file, and replaces no other. If that fails, it warns, and the marker stays. */
export function retireDump(directory: string, path: string, logger: Logger): void {
  const taken = new Set(namesIn(directory).map((name) => join(directory, name)));
  let retired = `${path}.imported`;
  for (let number = 2; taken.has(retired); number++) retired = `${path}.imported.${number}`;
  try {
    Deno.renameSync(path, retired);
  } catch (error) {
    logger.warning(
      `${path} has been imported and is never updated, so it is no backup. ` +
        `Move it away, because it cannot be renamed: ${(error as Error).message}`,
    );
    return;
  }
  new DirectoryDisk(directory).syncDirectory();
  forgetImport(directory);
  logger.info(
    `renamed ${path} to ${retired}, because it is never updated. To return to Redis with that ` +
      "data, rename it back. For the current data, run: mayfly export",
  );
}

/** Removes the marker, if there is one. */
export function forgetImport(directory: string): void {
  if (namesIn(directory).includes(IMPORTED_MARKER)) {
    Deno.removeSync(join(directory, IMPORTED_MARKER));
  }
}
