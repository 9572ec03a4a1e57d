// An open file, or a standard stream, with the methods of `Deno.FsFile`.
import type { NoParamCallback, Stats } from "node:fs";
import process from "node:process";
import { fs } from "./builtins.ts";
import { closedError, denoError, withDenoErrors } from "./errors.ts";
import { tryLock, unlock } from "./file_lock.ts";

export const SEEK_MODES = { Start: 0, Current: 1, End: 2 } satisfies Record<
  keyof typeof Deno.SeekMode,
  Deno.SeekMode
>;

/** Node takes the length of one read or write as a 32-bit integer. */
const TRANSFER_BYTES_MAX = 2 ** 30;
/** The pause before the next try on a pipe that another process has made non-blocking. */
const RETRY_MS = 1;
const neverNotified = new Int32Array(new SharedArrayBuffer(4));

export function fileInfoOf(stats: Stats): Deno.FileInfo {
  const { atime, mtime, ctime, birthtime } = stats;
  return {
    ...stats,
    ...{ atime, mtime, ctime, birthtime },
    isFile: stats.isFile(),
    isDirectory: stats.isDirectory(),
    isSymlink: stats.isSymbolicLink(),
    isBlockDevice: stats.isBlockDevice(),
    isCharDevice: stats.isCharacterDevice(),
    isFifo: stats.isFIFO(),
    isSocket: stats.isSocket(),
  };
}

export class NodeFile implements Partial<Deno.FsFile> {
  /** −1 once the file is closed, because its number may then belong to another file. */
  #fd: number;
  #offset = 0;
  /** Node has no seek, so each call then names its offset. A pipe would not accept one. */
  #hasSeeked = false;
  /** The syncs that run in the background. The descriptor stays open until they end. */
  #syncCount = 0;

  constructor(fd: number) {
    this.#fd = fd;
  }

  readSync(into: Uint8Array): number | null {
    if (into.byteLength === 0) return 0;
    return this.#transfer(fs.readSync, into) || null;
  }

  read(into: Uint8Array): Promise<number | null> {
    return new Promise((resolve, reject) => {
      fs.read(this.#openFd, into, 0, lengthOf(into), this.#position, (error, count) => {
        if (error !== null) return reject(denoError(error));
        this.#offset += count;
        resolve(count === 0 && into.byteLength > 0 ? null : count);
      });
    });
  }

  writeSync(bytes: Uint8Array): number {
    return this.#transfer(fs.writeSync, bytes);
  }

  write(bytes: Uint8Array): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.write(this.#openFd, bytes, 0, lengthOf(bytes), this.#position, (error, count) => {
        if (error?.code === "EAGAIN") setTimeout(() => resolve(this.write(bytes)), RETRY_MS);
        else if (error !== null) reject(denoError(error));
        else {
          this.#offset += count;
          resolve(count);
        }
      });
    });
  }

  seekSync(offset: number | bigint, whence: Deno.SeekMode): number {
    const base = whence === SEEK_MODES.End ? this.statSync().size : this.#offset;
    const target = Number(offset) + (whence === SEEK_MODES.Start ? 0 : base);
    this.#hasSeeked ||= target !== this.#offset;
    this.#offset = target;
    return target;
  }

  truncateSync(sizeBytes?: number): void {
    withDenoErrors(() => fs.ftruncateSync(this.#openFd, sizeBytes));
  }

  statSync(): Deno.FileInfo {
    return withDenoErrors(() => fileInfoOf(fs.fstatSync(this.#openFd)));
  }

  syncSync(): void {
    withDenoErrors(() => fs.fsyncSync(this.#openFd));
  }

  syncDataSync(): void {
    withDenoErrors(() => fs.fdatasyncSync(this.#openFd));
  }

  sync(): Promise<void> {
    return this.#syncInBackground(fs.fsync);
  }

  syncData(): Promise<void> {
    return this.#syncInBackground(fs.fdatasync);
  }

  tryLockSync(isExclusive: boolean = false): boolean {
    return withDenoErrors(() => tryLock(this.#openFd, isExclusive));
  }

  unlockSync(): void {
    withDenoErrors(() => unlock(this.#openFd));
  }

  isTerminal(): boolean {
    return process.getBuiltinModule("node:tty").isatty(this.#fd);
  }

  close(): void {
    const fd = this.#openFd;
    this.#fd = -1;
    if (this.#syncCount === 0) closeDescriptor(fd);
  }

  [Symbol.dispose](): void {
    if (this.#fd >= 0) this.close();
  }

  get #openFd(): number {
    if (this.#fd < 0) throw closedError();
    return this.#fd;
  }

  get #position(): number | null {
    return this.#hasSeeked ? this.#offset : null;
  }

  #transfer(
    call: (fd: number, bytes: Uint8Array, at: 0, length: number, position: number | null) => number,
    bytes: Uint8Array,
  ): number {
    for (;;) {
      try {
        const count = call(this.#openFd, bytes, 0, lengthOf(bytes), this.#position);
        this.#offset += count;
        return count;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw denoError(error);
        Atomics.wait(neverNotified, 0, 0, RETRY_MS);
      }
    }
  }

  #syncInBackground(start: (fd: number, onEnd: NoParamCallback) => void): Promise<void> {
    return new Promise((resolve, reject) => {
      const fd = this.#openFd;
      start(fd, (error) => {
        if (--this.#syncCount === 0 && this.#fd < 0) closeDescriptor(fd);
        if (error === null) resolve();
        else reject(denoError(error));
      });
      this.#syncCount++;
    });
  }
}

function lengthOf(bytes: Uint8Array): number {
  return Math.min(bytes.byteLength, TRANSFER_BYTES_MAX);
}

function closeDescriptor(fd: number): void {
  try {
    fs.closeSync(fd);
  } catch {
    // The descriptor is released in any case, and Deno reports no error here.
  }
}
