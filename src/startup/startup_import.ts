// Decides whether a data directory has data of its own, and makes the import of an RDB file atomic.
//
// A marker file exists from before the first key is stored until the first snapshot is complete. A
// startup that finds it discards the WAL and the snapshots, and imports again.
import { statSync } from "node:fs";
import { join } from "node:path";
import { DirectoryDisk } from "../wal/disk/disk.ts";
import { FRAME_HEADER_BYTES, readFrameHeader } from "../wal/files/frame.ts";
import { FILE_HEADER_BYTES, filesOf, segmentName } from "../wal/files/segment.ts";
import { fingerprintOf, IMPORTED_MARKER } from "./imported_dump.ts";
import { namesIn } from "./redis_data.ts";

const MARKER = "IMPORTING";
/** A longer segment is not searched for records. Each clean shutdown adds only a frame header. */
const UNWRITTEN_BYTES_MAX = 65_536;

/** Returns false if no server has stored anything here, except by an import that has not ended. */
export function hasOwnData(directory: string): boolean {
  if (namesIn(directory).includes(MARKER)) return false;
  return ownFiles(directory).some((name) =>
    name !== segmentName(1) || !isUnwritten(join(directory, name))
  );
}

/** Returns when the WAL or a snapshot was last written. */
export function lastWriteAtMs(directory: string): number {
  return Math.max(...ownFiles(directory).map((name) => modifiedAtMs(join(directory, name))));
}

/** Returns 0 for a link to nothing. */
export function modifiedAtMs(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

/** Deletes what an unfinished import has left. The caller must hold the directory's lock. */
export function discardImport(directory: string): void {
  if (!namesIn(directory).includes(MARKER)) return;
  for (const name of ownFiles(directory)) Deno.removeSync(join(directory, name));
  new DirectoryDisk(directory).syncDirectory();
  Deno.removeSync(join(directory, MARKER));
  new DirectoryDisk(directory).syncDirectory();
}

export function beginImport(directory: string, path: string): void {
  Deno.writeTextFileSync(join(directory, MARKER), fingerprintOf(path));
  new DirectoryDisk(directory).syncDirectory();
}

/** Commits the import, and in the same step records that the file is still to be renamed. */
export function endImport(directory: string): void {
  Deno.renameSync(join(directory, MARKER), join(directory, IMPORTED_MARKER));
  new DirectoryDisk(directory).syncDirectory();
}

function ownFiles(directory: string): string[] {
  const names = namesIn(directory);
  return [...filesOf(names, "wal"), ...filesOf(names, "snapshot")];
}

/** Returns whether a segment has only frames without records. */
function isUnwritten(path: string): boolean {
  if (Deno.statSync(path).size > UNWRITTEN_BYTES_MAX) return false;
  const bytes = Deno.readFileSync(path);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let at = FILE_HEADER_BYTES; at < bytes.length; at += FRAME_HEADER_BYTES) {
    if (at + FRAME_HEADER_BYTES > bytes.length) return false;
    if (readFrameHeader(view, at)?.payloadBytes !== 0) return false;
  }
  return true;
}
