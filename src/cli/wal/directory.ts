// Shared parts of the WAL tools: locking a data directory, exit codes and progress reports.
import { parseFileName } from "../../table_format/file_format.ts";
import { DirectoryDisk, lockDirectory } from "../../wal/disk/disk.ts";
import { sequenceOfName } from "../../wal/files/segment.ts";

/** Exit codes, in addition to 0 for success, 1 for a failure and 2 for a usage error. */
export const EXIT_TORN = 3;
export const EXIT_CORRUPT = 4;

export interface LockedDirectory extends Disposable {
  readonly disk: DirectoryDisk;
  /** File names, sorted. Only the last snapshot is used. */
  readonly snapshots: readonly string[];
  readonly segments: readonly string[];
  readonly tableFiles: readonly string[];
}

/** Locks a stopped server's data directory. Throws if it is in use or has no WAL or snapshot. */
export function openStopped(path: string): LockedDirectory {
  if (statOf(path)?.isDirectory !== true) throw new Error(`${path} is not a directory`);
  const directory = lockedForReading(path), names = directory.disk.list().sort();
  const snapshots = names.filter((name) => sequenceOfName(name, "snapshot") !== null);
  const segments = names.filter((name) => sequenceOfName(name, "wal") !== null);
  const tableFiles = names.filter((name) => parseFileName(name) !== null);
  if (snapshots.length + segments.length > 0) {
    return { ...directory, snapshots, segments, tableFiles };
  }
  directory[Symbol.dispose]();
  throw new Error(`${path} contains no WAL or snapshot files`);
}

/** Locks a directory that is empty or does not exist yet. Throws otherwise. */
export function openEmpty(path: string): LockedDirectory {
  const stat = statOf(path);
  if (stat !== null && !stat.isDirectory) throw new Error(`${path} is not a directory`);
  // Check before locking, which would create a file in an unrelated directory.
  if (stat !== null) requireEmpty(path);
  const directory = locked(path);
  return { ...directory, snapshots: [], segments: [], tableFiles: [] };
}

function requireEmpty(path: string): void {
  for (const { name } of Deno.readDirSync(path)) {
    if (name !== "LOCK") throw new Error(`${path} is not empty: it contains ${name}`);
  }
}

function locked(path: string): { readonly disk: DirectoryDisk; [Symbol.dispose](): void } {
  const lock = lockDirectory(path);
  if ("error" in lock) {
    const why = lock.error.replace(/^--data-dir /, "")
      .replace("another server", "a server").replace(", or choose another directory", "");
    throw new Error(why);
  }
  return { disk: new DirectoryDisk(path), [Symbol.dispose]: () => lock.ok.release() };
}

/** Falls back to a shared lock where the lock file cannot be written, as on a read-only backup. */
function lockedForReading(path: string): ReturnType<typeof locked> {
  const disk = new DirectoryDisk(path);
  try {
    return locked(path);
  } catch (error) {
    if (!/read-only file system|permission denied/i.test((error as Error).message)) throw error;
  }
  if (statOf(`${path}/LOCK`) === null) return { disk, [Symbol.dispose]: () => {} };
  const file = Deno.openSync(`${path}/LOCK`, { read: true });
  if (file.tryLockSync(false)) return { disk, [Symbol.dispose]: () => file.close() };
  file.close();
  throw new Error(`${path} is in use by a server: stop it`);
}

function statOf(path: string): Deno.FileInfo | null {
  try {
    return Deno.statSync(path);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return null;
    throw new Error(`${path} cannot be read: ${(error as Error).message}`);
  }
}

/** Returns the total size of the named files, or else of the snapshots and the WAL. */
export function bytesOf(
  { disk, snapshots, segments }: LockedDirectory,
  names: readonly string[] = [...snapshots, ...segments],
): number {
  return names.reduce((bytes, name) => bytes + Deno.statSync(`${disk.path}/${name}`).size, 0);
}

const PROGRESS_MS = 200;

/**
 * Returns a function that takes the bytes done so far and shows a rate-limited progress line.
 * Calling it with `allBytes` clears the line.
 */
export function byteProgress(
  show: ((line: string) => void) | null,
  what: string,
  allBytes: number,
): (doneBytes: number) => void {
  if (show === null) return () => {};
  const startMs = performance.now();
  let shownMs = startMs;
  return (doneBytes) => {
    const nowMs = performance.now();
    if (doneBytes >= allBytes) return show("");
    if (nowMs - shownMs < PROGRESS_MS) return;
    shownMs = nowMs;
    const seconds = (nowMs - startMs) / 1000, part = doneBytes / allBytes;
    const left = Math.ceil(seconds / part - seconds);
    const rate = (doneBytes / 1e6 / seconds).toFixed(0);
    show(`${what}: ${Math.floor(part * 100)} %, ${rate} MB/s, ${left} s left`);
  };
}
