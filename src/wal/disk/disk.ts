// The data directory on a real file system. No other WAL module may use Deno's file functions.
import { platform } from "../../runtime/platform.ts";
import { isDirectoryUnwritable, isSyncUnsupported } from "./disk_errors.ts";
import type { Disk, DiskFile } from "./disk_interface.ts";
import { SpareFiles } from "./spare_files.ts";

/** The most that one call reads, so that the runtime sees only 32-bit lengths. */
const READ_BYTES_MAX = 2 ** 30;

export class DirectoryDisk implements Disk {
  readonly #spares: SpareFiles;

  /** `spareFiles` is the number of file descriptors to hold in reserve for this thread. */
  constructor(readonly path: string, spareFiles = 0) {
    this.#spares = new SpareFiles(() => Deno.openSync(path, { read: true }), spareFiles);
  }

  list(): string[] {
    const entries = this.#spares.use(() => Array.from(Deno.readDirSync(this.path)));
    this.#spares.refill();
    return entries.filter((each) => each.isFile).map((each) => each.name);
  }

  /** Returns the Unix time of a file's last change, or Infinity if the system has none. */
  modifiedAtMs(name: string): number {
    return Deno.statSync(`${this.path}/${name}`).mtime?.getTime() ?? Infinity;
  }

  create(name: string): DiskFile {
    const options = { read: true, write: true, create: true, truncate: true, mode: 0o600 };
    return this.#open(name, options);
  }

  open(name: string): DiskFile {
    return this.#open(name, { read: true, write: true });
  }

  openToRead(name: string): DiskFile {
    return this.#open(name, { read: true });
  }

  rename(from: string, to: string): void {
    Deno.renameSync(this.#pathOf(from), this.#pathOf(to));
  }

  remove(name: string): void {
    Deno.removeSync(this.#pathOf(name));
  }

  syncDirectory(): void {
    const write = platform.syncNeedsWriteAccess;
    let directory: Deno.FsFile;
    try {
      directory = this.#spares.use(() => Deno.openSync(this.path, { read: true, write }));
    } catch (error) {
      if (write && isDirectoryUnwritable(error)) return;
      throw error;
    }
    try {
      directory.syncSync();
    } catch (error) {
      if (!isSyncUnsupported(error)) throw error;
    } finally {
      this.#spares.close(directory);
    }
  }

  #open(name: string, options: Deno.OpenOptions): DiskFile {
    const file = this.#spares.use(() => Deno.openSync(this.#pathOf(name), options));
    return new RealFile(file, this.#spares);
  }

  #pathOf(name: string): string {
    return `${this.path}/${name}`;
  }
}

class RealFile implements DiskFile {
  readonly #file: Deno.FsFile;
  readonly #spares: SpareFiles;
  /** The current file offset, tracked to avoid needless seeks. */
  #at = 0;

  constructor(file: Deno.FsFile, spares: SpareFiles) {
    this.#file = file;
    this.#spares = spares;
  }

  write(bytes: Uint8Array, at: number): void {
    this.#seek(at);
    for (let done = 0; done < bytes.byteLength;) {
      const count = this.#file.writeSync(done === 0 ? bytes : bytes.subarray(done));
      if (count <= 0) throw new Error(`wrote ${done} of ${bytes.byteLength} bytes`);
      done += count;
      this.#at += count;
    }
  }

  read(into: Uint8Array, at: number): number {
    this.#seek(at);
    let done = 0;
    while (done < into.byteLength) {
      const count = this.#file.readSync(into.subarray(done, done + READ_BYTES_MAX));
      if (count === null) break;
      done += count;
      this.#at += count;
    }
    return done;
  }

  truncate(sizeBytes: number): void {
    this.#file.truncateSync(sizeBytes);
  }

  sizeBytes(): number {
    return this.#file.statSync().size;
  }

  sync(): void {
    this.#file.syncDataSync();
  }

  startSync(onEnd: (error: Error | null) => void): void {
    this.#file.syncData().then(() => onEnd(null), onEnd);
  }

  close(): void {
    this.#spares.close(this.#file);
  }

  #seek(at: number): void {
    if (at === this.#at) return;
    this.#file.seekSync(at, Deno.SeekMode.Start);
    this.#at = at;
  }
}

/**
 * Returns the total size of the WAL segments and snapshots in a directory, or 0 if it cannot be
 * read. This is an upper bound on what startup will load.
 */
export function logBytesOf(path: string): number {
  let bytes = 0;
  try {
    for (const { name } of Deno.readDirSync(path)) {
      if (/^(wal|snapshot)-/.test(name)) bytes += Deno.statSync(`${path}/${name}`).size;
    }
  } catch {
    // Recovery reports the error.
  }
  return bytes;
}

/** Like `Disk.syncDirectory()`, without blocking the thread. */
export async function syncDirectoryAt(path: string): Promise<void> {
  const write = platform.syncNeedsWriteAccess;
  try {
    using directory = Deno.openSync(path, { read: true, write });
    await directory.sync();
  } catch (error) {
    if (!isSyncUnsupported(error) && !(write && isDirectoryUnwritable(error))) throw error;
  }
}

/** A lock on the data directory. It is released when the process ends, even by a crash. */
export interface DirectoryLock {
  release(): void;
}

/**
 * Creates the directory if necessary and locks it. Returns an error if that fails, or if another
 * process holds the lock.
 */
export function lockDirectory(
  path: string,
): { readonly ok: DirectoryLock } | { readonly error: string } {
  try {
    Deno.mkdirSync(path, { recursive: true, mode: 0o700 });
    const file = Deno.openSync(`${path}/LOCK`, { read: true, write: true, create: true });
    // The kernel releases an flock when the process ends, so a killed server leaves no stale lock.
    if (!file.tryLockSync(true)) {
      const holder = holderOf(file);
      file.close();
      const by = /^\d+$/.test(holder) ? ` (process ${holder})` : "";
      return {
        error:
          `--data-dir ${path} is in use by another server${by}: stop it, or choose another directory`,
      };
    }
    file.truncateSync(0);
    file.writeSync(new TextEncoder().encode(`${Deno.pid}\n`));
    const release = () => {
      // Unlock explicitly: a child process that is being spawned has a copy of the descriptor, and
      // would keep the lock if we only closed ours.
      try {
        file.unlockSync();
      } catch {
        // On Windows, Deno can fail to undo tryLockSync(), but closing the file releases the lock.
      }
      file.close();
    };
    return { ok: { release } };
  } catch (error) {
    return { error: `--data-dir ${path} cannot be used: ${(error as Error).message}` };
  }
}

/**
 * Returns the process ID in a lock file. It is empty on Windows, where a locked file cannot be
 * read.
 */
function holderOf(file: Deno.FsFile): string {
  const bytes = new Uint8Array(32);
  try {
    return new TextDecoder().decode(bytes.subarray(0, file.readSync(bytes) ?? 0)).trim();
  } catch {
    return "";
  }
}
