// A data directory with reserved disk space. When a write finds the disk full, a reserve file is
// shrunk and the write is retried.
//
// The WAL and snapshots have separate reserve files, so that the WAL cannot take the space of the
// snapshot that would compact it. Startup ignores both, because their names end in `.tmp`.
import { isDiskFull } from "./disk_errors.ts";
import type { Disk, DiskFile } from "./disk_interface.ts";
import { writeZeros } from "./zeros.ts";

/** Space for the WAL that is written during a snapshot, and for the snapshot itself. */
export const LOG_RESERVE = "reserve-log.tmp";
export const SNAPSHOT_RESERVE = "reserve-snapshot.tmp";
export type Reserve = typeof LOG_RESERVE | typeof SNAPSHOT_RESERVE;

/** The least space that is released from a reserve for a write of data. */
const RELEASE_BYTES_MIN = 1024 * 1024;
/** The least space that is released for a file header. */
const HEADER_RELEASE_BYTES_MIN = 65_536;

export class ReservingDisk implements Disk {
  readonly path: string;
  /**
   * Whether a new snapshot uses up its reserve before the free space. Otherwise it uses the free
   * space first, including space that was promised to the WAL.
   */
  isReserveSpentFirst = false;
  readonly #disk: Disk;

  constructor(disk: Disk) {
    this.path = disk.path;
    this.#disk = disk;
  }

  list(): string[] {
    return this.#disk.list();
  }

  create(name: string): DiskFile {
    const file = this.#withReserve(name, 0, () => this.#disk.create(name));
    let isSpending = this.isReserveSpentFirst && isSnapshotFile(name), spentBytes = 0;
    return new ReservingFile(file, (bytes, at, write) => {
      spentBytes -= bytes;
      if (isSpending && spentBytes < 0) {
        const piece = Math.max(-spentBytes, RELEASE_BYTES_MIN);
        isSpending = this.#shrink(SNAPSHOT_RESERVE, piece);
        spentBytes += piece;
      }
      // Only a file header is written at offset 0. The WAL needs one to start a new segment after a
      // failure, so a header may draw on either reserve.
      this.#withReserve(name, at === 0 ? 0 : bytes, write);
    });
  }

  open(name: string): DiskFile {
    const file = this.#disk.open(name);
    return new ReservingFile(file, (bytes, _at, write) => this.#withReserve(name, bytes, write));
  }

  openToRead(name: string): DiskFile {
    return this.#disk.openToRead(name);
  }

  rename(from: string, to: string): void {
    this.#withReserve(to, 0, () => this.#disk.rename(from, to));
  }

  remove(name: string): void {
    this.#disk.remove(name);
  }

  syncDirectory(): void {
    this.#disk.syncDirectory();
  }

  /** Returns the current size of a reserve. */
  reservedBytes(reserve: Reserve): number {
    try {
      const file = this.#disk.openToRead(reserve);
      try {
        return file.sizeBytes();
      } finally {
        file.close();
      }
    } catch {
      return 0;
    }
  }

  /** Grows a reserve by `bytes`. Throws on a disk error, and keeps what was reserved until then. */
  reserve(reserve: Reserve, bytes: number): void {
    const from = this.reservedBytes(reserve);
    const file = from === 0 ? this.#disk.create(reserve) : this.#disk.open(reserve);
    try {
      // Write real zeros, because a sparse file reserves no space.
      writeZeros(file, from, bytes);
    } finally {
      file.close();
    }
  }

  /** Deletes both reserve files. */
  releaseAll(): void {
    for (const reserve of [LOG_RESERVE, SNAPSHOT_RESERVE]) {
      try {
        this.#disk.remove(reserve);
      } catch {
        // The file does not exist, or the next startup will remove it.
      }
    }
  }

  /**
   * Runs `write`, and while the disk is full, releases reserved space and retries. `bytes` is the
   * size of the write, or 0 for a directory entry or a file header.
   */
  #withReserve<T>(name: string, bytes: number, write: () => T): T {
    for (;;) {
      try {
        return write();
      } catch (error) {
        if (!isDiskFull(error) || !this.#releaseFor(name, bytes)) throw error;
      }
    }
  }

  #releaseFor(name: string, bytes: number): boolean {
    const piece = bytes === 0 ? HEADER_RELEASE_BYTES_MIN : Math.max(bytes, RELEASE_BYTES_MIN);
    if (isSnapshotFile(name)) return this.#shrink(SNAPSHOT_RESERVE, piece);
    return this.#shrink(LOG_RESERVE, piece) || bytes === 0 && this.#shrink(SNAPSHOT_RESERVE, piece);
  }

  #shrink(reserve: Reserve, bytes: number): boolean {
    const left = this.reservedBytes(reserve) - bytes;
    if (left <= -bytes) return false;
    if (left <= 0) {
      this.#disk.remove(reserve);
      return true;
    }
    const file = this.#disk.open(reserve);
    try {
      file.truncate(left);
    } finally {
      file.close();
    }
    return true;
  }
}

function isSnapshotFile(name: string): boolean {
  return name.startsWith("snapshot-");
}

class ReservingFile implements DiskFile {
  readonly #file: DiskFile;
  readonly #withReserve: (bytes: number, at: number, write: () => void) => void;

  constructor(file: DiskFile, withReserve: (bytes: number, at: number, write: () => void) => void) {
    this.#file = file;
    this.#withReserve = withReserve;
  }

  write(bytes: Uint8Array, at: number): void {
    this.#withReserve(bytes.length, at, () => this.#file.write(bytes, at));
  }

  read(into: Uint8Array, at: number): number {
    return this.#file.read(into, at);
  }

  truncate(sizeBytes: number): void {
    this.#file.truncate(sizeBytes);
  }

  sizeBytes(): number {
    return this.#file.sizeBytes();
  }

  sync(): void {
    this.#file.sync();
  }

  startSync(onEnd: (error: Error | null) => void): void {
    this.#file.startSync(onEnd);
  }

  close(): void {
    this.#file.close();
  }
}
