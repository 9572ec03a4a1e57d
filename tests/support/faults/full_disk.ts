// An in-memory directory with limited capacity. It tracks only the sizes of its files.
import type { Disk, DiskFile } from "../../../src/wal/disk/disk_interface.ts";

export class FullDisk implements Disk {
  readonly path = "disk";
  readonly files = new Map<string, { bytes: number }>();

  constructor(readonly capacityBytes: number) {}

  get freeBytes(): number {
    return [...this.files.values()].reduce((free, { bytes }) => free - bytes, this.capacityBytes);
  }

  list(): string[] {
    return [...this.files.keys()];
  }

  create(name: string): DiskFile {
    this.files.set(name, { bytes: 0 });
    return this.open(name);
  }

  open(name: string): DiskFile {
    const file = this.files.get(name);
    if (file === undefined) throw new Error(`no file ${name}`);
    return {
      write: ({ length }, at) => {
        const missing = at + length - file.bytes;
        if (missing > this.freeBytes) {
          throw Object.assign(new Error("No space left on device"), { code: "ENOSPC" });
        }
        file.bytes += Math.max(0, missing);
      },
      read: () => 0,
      truncate: (bytes) => {
        file.bytes = bytes;
      },
      sizeBytes: () => file.bytes,
      sync() {},
      startSync: (onEnd) => onEnd(null),
      close() {},
    };
  }

  openToRead(name: string): DiskFile {
    return this.open(name);
  }

  rename(from: string, to: string): void {
    this.files.set(to, this.files.get(from)!);
    this.files.delete(from);
  }

  remove(name: string): void {
    this.files.delete(name);
  }

  syncDirectory(): void {}
}
