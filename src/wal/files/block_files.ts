// Tells from their headers whether the files of a directory may have blocks of rows.
import type { Disk } from "../disk/disk_interface.ts";
import { decodeFileHeader, FILE_HEADER_BYTES, filesOf } from "./segment.ts";

export function mayHaveBlocks(disk: Disk): boolean {
  const names = disk.list();
  return [...filesOf(names, "snapshot"), ...filesOf(names, "wal")].some((name) => {
    const file = disk.openToRead(name);
    try {
      const bytes = new Uint8Array(FILE_HEADER_BYTES);
      const header = decodeFileHeader(bytes.subarray(0, file.read(bytes, 0)));
      return "ok" in header && header.ok.hasBlocks === true;
    } finally {
      file.close();
    }
  });
}
