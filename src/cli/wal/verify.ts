// `mayfly wal verify`: describes each file of a data directory, runs the server's own recovery on it,
// and checks the files of its tables.
import type { Config } from "../../config/config.ts";
import { counted } from "../../config/counted.ts";
import type { DirectoryDisk } from "../../wal/disk/disk.ts";
import { isProgramError } from "../../wal/disk/disk_errors.ts";
import { type FileScan, scanFile } from "../../wal/files/file_scan.ts";
import { coveredSegments, recover, type Recovered } from "../../wal/recovery/recovery.ts";
import { AFTER_FAILURE, sequenceOfName } from "../../wal/files/segment.ts";
import { ToolFailure, type ToolOutput } from "../tool_failure.ts";
import {
  byteProgress,
  bytesOf,
  EXIT_CORRUPT,
  EXIT_TORN,
  type LockedDirectory,
  openStopped,
} from "./directory.ts";
import { checkTableFile, NamedFiles } from "./table_files.ts";

/** The file that tests whether the directory is writable. Startup removes leftover `.tmp` files. */
const PROBE_FILE_NAME = "verify.tmp";

/**
 * Prints a line per file and a summary. Fails on a torn write, if a server with `config` would not
 * start, or if a table's file is missing or damaged. Without `config`, it loads no keys.
 */
export async function walVerify(
  path: string,
  config: Config | null,
  output: ToolOutput,
): Promise<void> {
  using directory = openStopped(path);
  const { disk } = directory;
  // Each file is read to describe it, to find the tables, and perhaps to load it.
  const fileBytes = bytesOf(directory);
  const allBytes = (config === null ? 2 : 3) * fileBytes;
  const progress = byteProgress(output.progress, "verifying", allBytes);
  const { lines, newer } = describeFiles(directory, progress);
  const named = new NamedFiles();
  let result = recover(disk, named, (doneBytes) => progress(fileBytes + doneBytes));
  if (config !== null) {
    const onProgress = (doneBytes: number): void => progress(2 * fileBytes + doneBytes);
    // Imported on demand, because the other tools do not need the store.
    const { tryStart } = await import("./trial_start.ts");
    const onWarning = (text: string) => void lines.push(`warning: ${text}`);
    result = tryStart(disk, config, { onProgress, onWarning });
  }
  progress(allBytes);
  for (const line of lines) output.print(`${line}\n`);
  if ("error" in result) {
    if (newer !== null) throw new Error(`${newer}: written by a newer version of mayfly`);
    throw new ToolFailure(
      EXIT_CORRUPT,
      result.error.replace("run mayfly wal verify for details, or ", ""),
    );
  }
  checkTables(directory, named, output);
  if (config !== null) checkWritable(disk, result.ok, output);
  output.print(`startup loads ${summary(result.ok)}\n`);
  const { cut } = result.ok;
  if (cut !== null) throw new ToolFailure(EXIT_TORN, tornText(path, cut));
}

/**
 * Returns one line per file. `newer` names the first file that recovery needs but that only a newer
 * version can read.
 */
function describeFiles(
  { disk, snapshots, segments }: LockedDirectory,
  progress: (doneBytes: number) => void,
): { lines: string[]; newer: string | null } {
  const sequence = snapshots.length === 0 ? 0 : sequenceOfName(snapshots.at(-1)!, "snapshot")!;
  const obsolete = new Set([
    ...snapshots.slice(0, -1),
    ...segments.slice(0, coveredSegments(segments, sequence)),
  ]);
  let doneBytes = 0, newer: string | null = null;
  const describeFile = (name: string) => {
    const file = disk.openToRead(name);
    try {
      const scan = scanFile(file, () => {}, (bytes) => progress(doneBytes += bytes));
      if (scan.isNewer && !obsolete.has(name)) newer ??= `${disk.path}/${name}: ${scan.problem}`;
      return describe(scan);
    } finally {
      file.close();
    }
  };
  const lines = [...snapshots, ...segments].map((name) => {
    const note = obsolete.has(name) ? "; not needed" : "";
    try {
      return `${name}: ${describeFile(name)}${note}`;
    } catch (error) {
      // Only report the error here. Recovery decides later whether the file is needed.
      if (isProgramError(error)) throw error;
      return `${name}: ${(error as Error).message}${note}`;
    }
  });
  return { lines, newer };
}

/** Prints a line per table's file. Throws if one that a manifest names is missing or damaged. */
function checkTables(directory: LockedDirectory, { files }: NamedFiles, output: ToolOutput): void {
  const { disk, tableFiles } = directory;
  const allBytes = bytesOf(directory, tableFiles);
  const progress = byteProgress(output.progress, "verifying the tables", allBytes);
  const unneeded = new Set(tableFiles);
  let doneBytes = 0;
  const onRead = (bytes: number): void => {
    doneBytes += bytes;
    progress(doneBytes);
  };
  const checks = files.map((file) => ({ ...file, ...checkTableFile(disk, file, onRead) }));
  progress(allBytes);
  for (const { fileName, text } of checks) {
    output.print(`${fileName}: ${text}\n`);
    unneeded.delete(fileName);
  }
  for (const fileName of unneeded) output.print(`${fileName}: not needed\n`);
  const names = new Set(checks.filter(({ isIntact }) => !isIntact).map(({ name }) => name));
  if (names.size === 0) return;
  throw new ToolFailure(
    EXIT_CORRUPT,
    `${disk.path} has missing or damaged files of these tables: ${[...names].join(", ")}`,
  );
}

/**
 * Throws unless the directory is writable. Startup needs that to sync or truncate the last segment,
 * and to create and remove files. A read-only file system is taken for a mounted backup, and only
 * causes a warning.
 */
function checkWritable(
  disk: DirectoryDisk,
  { segments }: Recovered["ok"],
  output: ToolOutput,
): void {
  try {
    if (segments.length > 0) disk.open(segments.at(-1)!).close();
    disk.create(PROBE_FILE_NAME).close();
    disk.remove(PROBE_FILE_NAME);
  } catch (error) {
    if (isProgramError(error)) throw error;
    const why = (error as Error).message;
    if (/read-only file system/i.test(why)) {
      return output.print(
        "warning: the file system is read-only; copy the files to start a server\n",
      );
    }
    throw new Error(
      `${disk.path} is intact, but cannot be written: ${why}; to check a read-only backup, add --no-load`,
    );
  }
}

/** Describes a torn write in one line. */
export function tornText(path: string, cut: NonNullable<Recovered["ok"]["cut"]>): string {
  const rest = counted(cut.bytes, "byte");
  return `${path}/${cut.name} is torn at offset ${cut.offset}, as after a crash: what follows, ${rest}, ` +
    "was never confirmed as synced, and startup truncates it";
}

function describe(scan: FileScan): string {
  const { header, frames, records, effects, sizeBytes, endOffset } = scan;
  const restBytes = sizeBytes - endOffset;
  const size = counted(sizeBytes, "byte"), rest = counted(restBytes, "byte");
  if (header === null) return `${size}; ${scan.problem}`;
  const first = header.firstSequence;
  const range = header.isSnapshot
    ? `, as of sequence ${first}`
    : records > 0
    ? records === 1 ? `, sequence ${first}` : `, sequences ${first} to ${first + records - 1}`
    : `, from sequence ${first}`;
  const flag = (header.flags & AFTER_FAILURE) !== 0 ? ", started after a failure" : "";
  const held = [counted(frames, "frame"), counted(records, "record"), counted(effects, "effect")];
  const counts = `${held.join(", ")}${range}${flag}`;
  switch (scan.end) {
    case "marked":
      return `${counts}, ${size}; intact${header.isSnapshot ? "" : ", closed cleanly"}`;
    case "open":
      return `${counts}, ${size}; intact`;
    case "filled":
      return `${counts}, ${endOffset} bytes; intact, ${rest} preallocated`;
    case "broken":
      return `${counts}, ${endOffset} bytes; ${scan.problem} at offset ${endOffset}, ` +
        `${rest} ${restBytes === 1 ? "follows" : "follow"}`;
  }
}

function summary({ snapshotName, records, nextSequence, segments }: Recovered["ok"]): string {
  const log = `${counted(records, "record")} from ${counted(segments.length, "WAL segment")}`;
  return `${snapshotName ?? "no snapshot"} and ${log}, and continues with sequence ${nextSequence}`;
}
