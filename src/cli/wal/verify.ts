// `mayfly wal verify`: describes each file of a data directory, then runs the server's own recovery
// on it.
import type { Config } from "../../config/config.ts";
import { counted } from "../../config/counted.ts";
import type { DirectoryDisk } from "../../wal/disk/disk.ts";
import { isProgramError } from "../../wal/disk/disk_errors.ts";
import { type FileScan, scanFile } from "../../wal/files/file_scan.ts";
import { EffectReader } from "../../wal/encoding/effect_reader.ts";
import type { RecordTarget } from "../../wal/files/frame_records.ts";
import {
  coveredSegments,
  recover,
  type Recovered,
  type RecoveryResult,
} from "../../wal/recovery/recovery.ts";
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

/** The file that tests whether the directory is writable. Startup removes leftover `.tmp` files. */
const PROBE_FILE_NAME = "verify.tmp";

/**
 * Prints a line per file and a summary. Fails on a torn write, or if a server with `config` would
 * not start. Without `config`, checks only the files' structure, in constant memory.
 */
export async function walVerify(
  path: string,
  config: Config | null,
  output: ToolOutput,
): Promise<void> {
  using directory = openStopped(path);
  const { disk } = directory;
  // Each file is read twice: to describe it, and to recover from it.
  const fileBytes = bytesOf(directory);
  const progress = byteProgress(output.progress, "verifying", 2 * fileBytes);
  const { lines, newer } = describeFiles(directory, progress);
  const onProgress = (doneBytes: number) => progress(fileBytes + doneBytes);
  let result: RecoveryResult;
  if (config === null) result = recover(disk, new EffectCheck(), onProgress);
  else {
    // Imported on demand, because the other tools do not need the store.
    const { tryStart } = await import("./trial_start.ts");
    const onWarning = (text: string) => void lines.push(`warning: ${text}`);
    result = tryStart(disk, config, { onProgress, onWarning });
  }
  progress(2 * fileBytes);
  for (const line of lines) output.print(`${line}\n`);
  if ("error" in result) {
    if (newer !== null) throw new Error(`${newer}: written by a newer version of mayfly`);
    throw new ToolFailure(
      EXIT_CORRUPT,
      result.error.replace("run mayfly wal verify for details, or ", ""),
    );
  }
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

class EffectCheck implements RecordTarget {
  #bytes: Uint8Array = new Uint8Array(0);
  #reader = new EffectReader(this.#bytes);

  take(bytes: Uint8Array, _view: DataView, start: number, end: number): string | null {
    if (bytes !== this.#bytes) this.#reader = new EffectReader(this.#bytes = bytes);
    for (let at = start; at < end;) {
      at = this.#reader.next(at, end);
      if (at < 0) return this.#reader.error;
    }
    return null;
  }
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
