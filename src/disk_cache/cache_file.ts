// The disk cache's file on a real file system: its creation at startup, and each thread's access.

import fs from "node:fs";
import { join } from "node:path";
import type { EventLoop } from "../runtime/io/event_loop.ts";
import { FileReads } from "../runtime/io/file_reads.ts";
import { bindLibc, boundLibc, errno } from "../runtime/libc.ts";
import { awaitInRuntime } from "../runtime/runtime_work.ts";
import { alignedBytes, type RingFile, SECTOR_BYTES } from "./ring_file.ts";

export const CACHE_FILE_NAME = "disk-cache.mfc";
const ENOSPC = 28, EFBIG = 27;

/** What the threads need in order to open the file. */
export interface CacheFile {
  readonly path: string;
  readonly capacityBytes: number;
  /** Whether reads and writes bypass the page cache. */
  readonly isDirect: boolean;
  /**
   * Whether the file was created at this start, so that references from earlier runs are invalid.
   */
  readonly isNew: boolean;
}

/**
 * The open lock files. They are kept here, because garbage collection would close and unlock them.
 */
const locks: Deno.FsFile[] = [];

/**
 * Locks the file, and creates it unless it has this size. Reads only its header. Returns null if
 * another server uses it. Throws on a disk error.
 */
export function prepareCacheFile(
  directory: string,
  sizeBytes: number,
  freeBytesNow: () => number,
): CacheFile | null {
  Deno.mkdirSync(directory, { recursive: true, mode: 0o700 });
  const path = join(directory, CACHE_FILE_NAME);
  // Lock a separate file, because on Windows a lock also excludes this process's other descriptors.
  const lock = Deno.openSync(`${path}.lock`, { write: true, create: true });
  if (!lock.tryLockSync(true)) return null;
  locks.push(lock);

  const capacityBytes = sizeBytes - sizeBytes % SECTOR_BYTES;
  const header = new Uint8Array(SECTOR_BYTES), found = new Uint8Array(SECTOR_BYTES);
  new TextEncoder().encodeInto(`mayfly disk cache 1 ${capacityBytes}\n`, header);
  const fd = fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_CREAT, 0o600);
  try {
    fs.readSync(fd, found, 0, SECTOR_BYTES, 0);
    const isNew = fs.fstatSync(fd).size !== SECTOR_BYTES + capacityBytes ||
      found.some((byte, i) => byte !== header[i]);
    if (isNew) initializeFile(fd, header, SECTOR_BYTES + capacityBytes, freeBytesNow);
    return { path, capacityBytes, isDirect: allowsDirectIo(path), isNew };
  } finally {
    fs.closeSync(fd);
  }
}

/**
 * Initializes the file. Preallocates its space if possible, so that the disk cache cannot fill the
 * WAL's disk later.
 */
function initializeFile(
  fd: number,
  header: Uint8Array,
  fileBytes: number,
  freeBytesNow: () => number,
): void {
  fs.ftruncateSync(fd, 0);
  // Check first, because a failing fallocate() briefly takes all free space from other programs.
  const freeBytes = freeBytesNow();
  if (freeBytes < fileBytes) {
    throw new Error(`it needs ${fileBytes} bytes, and ${freeBytes} are free`);
  }
  const isRefused = bindLibc() === null && boundLibc()!.fallocate(fd, 0, 0n, BigInt(fileBytes)) < 0;
  if (isRefused && [ENOSPC, EFBIG].includes(errno())) {
    fs.ftruncateSync(fd, 0);
    throw new Error(`there is no space for ${fileBytes} bytes`);
  }
  fs.ftruncateSync(fd, fileBytes);
  fs.writeSync(fd, header, 0, header.length, 0);
  fs.fsyncSync(fd);
}

function allowsDirectIo(path: string): boolean {
  if (!fs.constants.O_DIRECT) return false;
  let fd = -1;
  try {
    fd = fs.openSync(path, fs.constants.O_RDONLY | fs.constants.O_DIRECT);
    return fs.readSync(fd, alignedBytes(SECTOR_BYTES), 0, SECTOR_BYTES, 0) === SECTOR_BYTES;
  } catch {
    return false;
  } finally {
    if (fd >= 0) fs.closeSync(fd);
  }
}

/**
 * One thread's descriptors for the file. They are all opened up front, so the file may be renamed
 * or deleted later.
 */
export class OpenCacheFile implements RingFile {
  /**
   * The descriptors that are not in use. Each concurrent read needs its own, because the runtime
   * serves one call per descriptor at a time.
   */
  readonly #idleDescriptors: number[];
  /** The reader for Linux AIO, or null if all reads go through the runtime's thread pool. */
  readonly #nativeReads: FileReads | null = null;

  /** At most `count` reads may be in flight. With a `loop`, they use AIO if the system allows it. */
  constructor({ path, isDirect }: CacheFile, count: number, loop: EventLoop | null = null) {
    const flags = fs.constants.O_RDWR | (isDirect ? fs.constants.O_DIRECT : 0);
    this.#idleDescriptors = Array.from({ length: count }, () => fs.openSync(path, flags));
    try {
      if (isDirect && loop !== null) {
        this.#nativeReads = new FileReads(loop, this.#idleDescriptors[0], count);
      }
    } catch {
      // AIO is forbidden, or `fs.aio-max-nr` is reached.
    }
  }

  /**
   * Reads through AIO if possible. If AIO refuses or fails, repeats the read in the thread pool,
   * where it may block and where errors have a message.
   */
  read(into: Uint8Array, offset: number): Promise<number> {
    return this.#nativeReads?.read(into, offset)
      .then((result) => result >= 0 ? result : this.#readInPool(into, offset)) ??
      this.#readInPool(into, offset);
  }

  #readInPool(into: Uint8Array, offset: number): Promise<number> {
    const fd = this.#idleDescriptors.pop()!,
      { promise, resolve, reject } = Promise.withResolvers<number>();
    fs.read(fd, into, 0, into.length, offset, (error, count) => {
      this.#idleDescriptors.push(fd);
      if (error) reject(error);
      else resolve(count);
    });
    return awaitInRuntime(promise);
  }

  write(bytes: Uint8Array, offset: number): void {
    for (let at = 0; at < bytes.length;) {
      const count = fs.writeSync(
        this.#idleDescriptors[0],
        bytes,
        at,
        bytes.length - at,
        offset + at,
      );
      if (count === 0) throw new Error("nothing was written");
      at += count;
    }
  }

  sync(): void {
    fs.fdatasyncSync(this.#idleDescriptors[0]);
  }
}
