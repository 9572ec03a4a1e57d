// The graph files in the data directory: their names, the space that they may take, and their
// removal. The code that reads and writes them is loaded only once a graph exists.
import { FREE_SPACE_MARGIN_BYTES_MAX } from "../../limits.ts";
import type { Store } from "../../store/store.ts";
import { succeeds } from "../../wal/disk/disk_errors.ts";
import type { Disk } from "../../wal/disk/disk_interface.ts";
import { decodeDefinition } from "../definition.ts";

const FILE_NAME: RegExp = /^graph-([0-9a-f]{8})-\d+\.mfg$/;

export function graphFileName(indexId: number, fieldNumber: number): string {
  return `graph-${(indexId >>> 0).toString(16).padStart(8, "0")}-${fieldNumber}.mfg`;
}

export class GraphDirectory {
  constructor(readonly disk: Disk, readonly store: Store, readonly freeBytes: () => number) {}

  /** Whether this many more bytes would leave enough space for the WAL and the next snapshot. */
  hasSpaceFor(bytes: number): boolean {
    return this.freeBytes() - bytes >= FREE_SPACE_MARGIN_BYTES_MAX + this.store.uncompressedBytes();
  }

  /** Removes all files if the disk is full or nearly so, because the data comes first. */
  releaseSpace(isFull: boolean): void {
    if (isFull || !this.hasSpaceFor(0)) this.#remove(this.list());
  }

  /** Removes the files whose index no longer exists. */
  removeOrphans(): void {
    const names: string[] = this.list();
    if (names.length === 0) return;
    const ids: Set<number> = new Set(
      this.store.searches.list().map(({ text }) => decodeDefinition(text).id),
    );
    this.#remove(names.filter((name) => !ids.has(parseInt(FILE_NAME.exec(name)![1], 16) | 0)));
  }

  list(): string[] {
    let names: string[] = [];
    succeeds(() => {
      names = this.disk.list();
    });
    return names.filter((name) => FILE_NAME.test(name));
  }

  #remove(names: readonly string[]): void {
    for (const name of names) succeeds(() => this.disk.remove(name));
  }
}
