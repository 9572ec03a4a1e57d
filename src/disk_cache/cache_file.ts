// The disk cache's file on a real file system: its creation at startup, and each thread's access.

import fs from "node:fs";
import { join } from "node:path";
import type { EventLoop } from "../runtime/io/event_loop.ts";
import { FileReads } from "../runtime/io/file_reads.ts";
import { bindLibc, boundLibc, errno } from "../runtime/libc.ts";
import { awaitInRuntime } from "../runtime/runtime_work.ts";
import {
  alignedBytes,
  fileHeader,
  type OldRing,
  parseFileHeader,
  type RingFile,
  SECTOR_BYTES,
} from "./ring_file.ts";

const CACHE_FILE_NAME = "disk-cache.mfc";
/** Appended to the name of a file while its values move to a smaller one. */
export const OLD_SUFFIX = ".old";
const ENOSPC = 28, EFBIG = 27;
/** How often a file can grow. Its header has room for that many steps. */
const GROWTH_STEPS_MAX = 100;

/** What the threads need in order to open the file. */
export interface CacheFile {
  readonly path: string;
  readonly capacityBytes: number;
  readonly growth: readonly number[];
  /** Why the file has kept its smaller size, or null. */
  readonly growthError: string | null;
  /** Whether reads and writes bypass the page cache. */
  readonly isDirect: boolean;
  /**
   * Whether the file was created at this start, so that references from earlier runs are invalid.
   */
  readonly isNew: boolean;
  /** The larger ring that still has the values, if `shrinkRing()` must run. */
  readonly old?: OldRing;
}

/**
 * The open lock files. They are kept here, because garbage collection would close and unlock them.
 */
const locks: Deno.FsFile[] = [];

/**
 * Locks the file, and creates or extends it. A larger file is set aside if `keepsValues` is true,
 * and otherwise emptied. Reads only its header. Returns null if another server uses it. Throws on a
 * disk error.
 */
export function prepareCacheFile(
  directory: string,
  sizeBytes: number,
  freeBytesNow: () => number,
  keepsValues = true,
): CacheFile | null {
  Deno.mkdirSync(directory, { recursive: true, mode: 0o700 });
  const path = join(directory, CACHE_FILE_NAME);
  // Lock a separate file, because on Windows a lock also excludes this process's other descriptors.
  const lock = Deno.openSync(`${path}.lock`, { write: true, create: true });
  if (!lock.tryLockSync(true)) return null;
  locks.push(lock);

  const capacityBytes = sizeBytes - sizeBytes % SECTOR_BYTES;
  const shrinking = keepsValues ? beginShrinking(path, capacityBytes) : null;
  if (shrinking !== null) return shrinking;
  fs.rmSync(path + OLD_SUFFIX, { force: true });
  const old = readRing(path);
  const fd = fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_CREAT, 0o600);
  try {
    const isNew = old === null || old.capacityBytes > capacityBytes || !isWhole(old);
    let layout = isNew
      ? { capacityBytes, growth: [] }
      : { capacityBytes: old.capacityBytes, growth: old.growth };
    let growthError: string | null = null;
    // This also removes space that an earlier start added but never used.
    fs.ftruncateSync(fd, isNew ? 0 : SECTOR_BYTES + old.capacityBytes);
    if (isNew) {
      extendFile(fd, SECTOR_BYTES + capacityBytes, freeBytesNow());
      fs.writeSync(fd, fileHeader(layout), 0, SECTOR_BYTES, 0);
    } else if (capacityBytes > old.capacityBytes) {
      try {
        if (old.growth.length >= 2 * GROWTH_STEPS_MAX) {
          throw new Error(`it has grown ${GROWTH_STEPS_MAX} times`);
        }
        extendFile(fd, SECTOR_BYTES + capacityBytes, freeBytesNow());
        layout = { capacityBytes, growth: [old.capacityBytes, -1, ...old.growth] };
      } catch (error) {
        growthError = (error as Error).message;
      }
    }
    fs.fsyncSync(fd);
    return { path, ...layout, growthError, isDirect: allowsDirectIo(path), isNew };
  } finally {
    fs.closeSync(fd);
  }
}

/** Returns null if the file is missing or has no valid header. */
function readRing(path: string): OldRing | null {
  if (!fs.existsSync(path)) return null;
  using file = Deno.openSync(path);
  const header = new Uint8Array(SECTOR_BYTES);
  file.readSync(header);
  const layout = parseFileHeader(header);
  return layout && { ...layout, growth: [...layout.growth], fileBytes: file.statSync().size };
}

function isWhole({ fileBytes, capacityBytes }: OldRing): boolean {
  return fileBytes >= SECTOR_BYTES + capacityBytes;
}

/**
 * Sets a larger file aside and creates the smaller one, or returns null if there is no larger file.
 * Once values have left the old file, the move must end at the size with which it began.
 */
function beginShrinking(path: string, capacityBytes: number): CacheFile | null {
  const oldPath = path + OLD_SUFFIX;
  let old = readRing(oldPath);
  if (old === null || isWhole(old)) {
    if (old !== null) fs.renameSync(oldPath, path);
    old = readRing(path);
    if (old === null || !isWhole(old) || old.capacityBytes <= capacityBytes) return null;
    fs.renameSync(path, oldPath);
    using file = Deno.openSync(path, { write: true, create: true, mode: 0o600 });
    file.writeSync(fileHeader({ capacityBytes, growth: [] }));
    file.syncSync();
  }
  // `endShrinking()` runs after the FFI permission has been revoked.
  bindLibc();
  const ring = readRing(path);
  return ring &&
    { path, ...ring, growthError: null, isDirect: allowsDirectIo(path), isNew: false, old };
}

/** Reserves the rest of the smaller file if possible, and deletes the emptied one. */
export function endShrinking({ path, capacityBytes }: CacheFile): void {
  const fd = fs.openSync(path, fs.constants.O_RDWR), fileBytes = SECTOR_BYTES + capacityBytes;
  try {
    boundLibc()?.fallocate(fd, 0, 0n, BigInt(fileBytes));
    fs.ftruncateSync(fd, fileBytes);
    fs.fsyncSync(fd);
  } finally {
    fs.closeSync(fd);
  }
  fs.rmSync(path + OLD_SUFFIX);
}

/**
 * Extends the file. Preallocates its space if possible, so that the disk cache cannot fill the
 * WAL's disk later.
 */
function extendFile(fd: number, fileBytes: number, freeBytes: number): void {
  const { size } = fs.fstatSync(fd);
  // Check first, because a failing fallocate() briefly takes all free space from other programs.
  if (freeBytes < fileBytes - size) {
    throw new Error(`it needs ${fileBytes - size} bytes, and ${freeBytes} are free`);
  }
  const isRefused = bindLibc() === null && boundLibc()!.fallocate(fd, 0, 0n, BigInt(fileBytes)) < 0;
  if (isRefused && [ENOSPC, EFBIG].includes(errno())) {
    fs.ftruncateSync(fd, size);
    throw new Error(`there is no space for ${fileBytes} bytes`);
  }
  fs.ftruncateSync(fd, fileBytes);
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
  readonly #nativeFd: number;

  /** At most `count` reads may be in flight. With a `loop`, they use AIO if the system allows it. */
  constructor({ path, isDirect }: CacheFile, count: number, loop: EventLoop | null = null) {
    const flags = fs.constants.O_RDWR | (isDirect ? fs.constants.O_DIRECT : 0);
    this.#idleDescriptors = Array.from({ length: count }, () => fs.openSync(path, flags));
    this.#nativeFd = this.#idleDescriptors[0];
    try {
      if (isDirect && loop !== null) {
        this.#nativeReads = new FileReads(loop, count);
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
    return this.#nativeReads?.read(this.#nativeFd, into, offset)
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

  readSync(into: Uint8Array, offset: number): number {
    return fs.readSync(this.#idleDescriptors[0], into, 0, into.length, offset);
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

  truncate(sizeBytes: number): void {
    fs.ftruncateSync(this.#idleDescriptors[0], sizeBytes);
  }

  /** Closes a file that has no `loop` and no reads in flight. */
  close(): void {
    for (const fd of this.#idleDescriptors.splice(0)) fs.closeSync(fd);
  }

  sync(): void {
    fs.fdatasyncSync(this.#idleDescriptors[0]);
  }
}
