// The temporary file of a backup: the choice of its folder, and the space that it must leave.
import { statSync } from "node:fs";
import type { Config } from "../config/config.ts";
import type { Store } from "../store/store.ts";
import { diskSpaceOf, isInMemory } from "../wal/disk/disk_space.ts";
import { bytesForOtherFiles } from "../wal/disk/space_policy.ts";
import { UnlinkedFile } from "./unlinked_file.ts";

const REMEDY = "free some space, or set TMPDIR to a writable folder on a disk";

export class BackupFile {
  readonly #store: Store;
  readonly #file: UnlinkedFile;
  readonly #isBesideWal: boolean;
  #length = 0;

  /**
   * Opens the file in the data directory, in the system's temporary folder or in `/var/tmp`. It
   * takes the first with space for all keys, or else the one with the most space.
   */
  static open(config: Config, store: Store): BackupFile {
    const expectedBytes = store.uncompressedBytes() + store.diskTotals().valueBytes;
    const problems: string[] = [];
    const files = [config.dataDir, undefined, "/var/tmp"].flatMap((folder) => {
      try {
        return [new BackupFile(config, store, new UnlinkedFile(folder))];
      } catch (error) {
        problems.push((error as Error).message);
        return [];
      }
    });
    // Half as much again is for the keys that change meanwhile.
    const chosen = files.find((file) => file.#spareBytes() >= 1.5 * expectedBytes) ??
      files.toSorted((a, b) => b.#spareBytes() - a.#spareBytes()).at(0);
    for (const file of files) if (file !== chosen) file.close();
    if (chosen !== undefined) return chosen;
    throw new Error(`no temporary file can be created (${problems.join("; ")}): ${REMEDY}`);
  }

  private constructor(config: Config, store: Store, file: UnlinkedFile) {
    this.#store = store;
    this.#file = file;
    this.#isBesideWal = config.isPersistent &&
      statSync(config.dataDir, { throwIfNoEntry: false })?.dev === statSync(file.folder).dev;
  }

  write(bytes: Uint8Array, offset: number): void {
    const addedBytes = Math.max(0, offset + bytes.length - this.#length);
    try {
      if (addedBytes > 0 && addedBytes > this.#spareBytes()) throw new Error("too little space");
      this.#file.write(bytes, offset);
    } catch (error) {
      const where = `a temporary file in ${this.#file.folder}`;
      throw new Error(`cannot write ${where} (${(error as Error).message}): ${REMEDY}`);
    }
    this.#length += addedBytes;
  }

  read(into: Uint8Array, offset: number): void {
    this.#file.read(into, offset);
  }

  close(): void {
    this.#file.close();
  }

  /** Returns how much the file may grow. One in memory gets only what the keys leave of `maxmemory`. */
  #spareBytes(): number {
    const { folder } = this.#file;
    const { account } = this.#store;
    const keyBytes = this.#isBesideWal ? this.#store.uncompressedBytes() : 0;
    const memoryBytes = isInMemory(folder)
      ? account.limitBytes - account.usedBytes - this.#length
      : Infinity;
    return Math.min(bytesForOtherFiles(diskSpaceOf(folder), keyBytes), memoryBytes);
  }
}
