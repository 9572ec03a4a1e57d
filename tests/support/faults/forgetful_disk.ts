// A directory in memory for logs that nobody reads: what is written to a file is gone.
import type { DiskFile } from "../../../src/wal/disk/disk_interface.ts";
import { ByteDisk } from "./byte_disk.ts";

export class ForgetfulDisk extends ByteDisk {
  override create(name: string): DiskFile {
    return Object.assign(super.create(name), { write: () => {} });
  }
}
