// An in-memory directory that discards all writes, for WALs that are never read.
import type { DiskFile } from "../../../src/wal/disk/disk_interface.ts";
import { ByteDisk } from "./byte_disk.ts";

export class ForgetfulDisk extends ByteDisk {
  override create(name: string): DiskFile {
    return Object.assign(super.create(name), { write: () => {} });
  }
}
