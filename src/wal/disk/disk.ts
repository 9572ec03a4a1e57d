// The real directory of log and snapshots: the only file of the log that may use Deno's file functions.
import { platform } from "../../runtime/platform.ts";
import { isDirectoryUnwritable, isSyncUnsupported } from "./disk_errors.ts";
import type { Disk, DiskFile } from "./disk_seam.ts";
import { SpareFiles } from "./spare_files.ts";

export class DirectoryDisk implements Disk {
  readonly #spares: SpareFiles;

  /** `spareFiles`: descriptors that this thread holds for the files that it opens later. */
  constructor(readonly path: string, spareFiles = 0) {
    this.#spares = new SpareFiles(() => Deno.openSync(path, { read: true }), spareFiles);
  }

  list(): string[] {
    const entries = this.#spares.use(() => Array.from(Deno.readDirSync(this.path)));
    this.#spares.refill();
    return entries.filter((each) => each.isFile).map((each) => each.name);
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
    Deno.renameSync(this.#of(from), this.#of(to));
  }

  remove(name: string): void {
    Deno.removeSync(this.#of(name));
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
    const file = this.#spares.use(() => Deno.openSync(this.#of(name), options));
    return new RealFile(file, this.#spares);
  }

  #of(name: string): string {
    return `${this.path}/${name}`;
  }
}

class RealFile implements DiskFile {
  readonly #file: Deno.FsFile;
  readonly #spares: SpareFiles;
  /** Where the next write or read goes without a seek. */
  #at = 0;

  constructor(file: Deno.FsFile, spares: SpareFiles) {
    this.#file = file;
    this.#spares = spares;
  }

  write(bytes: Uint8Array, at: number): void {
    this.#seek(at);
    for (let done = 0; done < bytes.length;) {
      const count = this.#file.writeSync(done === 0 ? bytes : bytes.subarray(done));
      if (count <= 0) throw new Error(`wrote ${done} of ${bytes.length} bytes`);
      done += count;
      this.#at += count;
    }
  }

  read(into: Uint8Array, at: number): number {
    this.#seek(at);
    let done = 0;
    while (done < into.length) {
      const count = this.#file.readSync(into.subarray(done));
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

  close(): void {
    this.#spares.close(this.#file);
  }

  #seek(at: number): void {
    if (at === this.#at) return;
    this.#file.seekSync(at, Deno.SeekMode.Start);
    this.#at = at;
  }
}

/** Bytes of the log and the snapshots in a directory, 0 if it cannot be read: what a start will load is no more. */
export function logBytesOf(path: string): number {
  let bytes = 0;
  try {
    for (const { name } of Deno.readDirSync(path)) {
      if (/^(wal|snapshot)-/.test(name)) bytes += Deno.statSync(`${path}/${name}`).size;
    }
  } catch {
    // Loading reports what is wrong.
  }
  return bytes;
}

/** A lock on the directory, held until the process ends, however it does. */
export interface DirectoryLock {
  release(): void;
}

/** Makes the directory if need be and takes its lock; gives why not if another process has it, or it cannot be. */
export function lockDirectory(
  path: string,
): { readonly ok: DirectoryLock } | { readonly error: string } {
  try {
    Deno.mkdirSync(path, { recursive: true, mode: 0o700 });
    const file = Deno.openSync(`${path}/LOCK`, { read: true, write: true, create: true });
    // flock, which ends with the process: a killed server leaves no obstacle.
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
      // A process that is just being started has a copy of the descriptor: closing ours alone would leave it the lock.
      try {
        file.unlockSync();
      } catch {
        // On Windows, Deno can fail to undo tryLockSync(). Closing the file releases the lock there.
      }
      file.close();
    };
    return { ok: { release } };
  } catch (error) {
    return { error: `--data-dir ${path} cannot be used: ${(error as Error).message}` };
  }
}

/** The process id in a lock file; empty on Windows, where a locked file cannot be read. */
function holderOf(file: Deno.FsFile): string {
  const bytes = new Uint8Array(32);
  try {
    return new TextDecoder().decode(bytes.subarray(0, file.readSync(bytes) ?? 0)).trim();
  } catch {
    return "";
  }
}
