// Whether a folder has the space for new files of tables.
import type { Reservation } from "../../commands/tables/manager_requests.ts";
import { formatMemorySize } from "../../config/memory_size.ts";
import type { Engine } from "../../engine/engine.ts";
import { TableError } from "../../tables/table_error.ts";
import { diskSpaceOf } from "../../wal/disk/disk_space.ts";
import { bytesForOtherFiles } from "../../wal/disk/space_policy.ts";

export interface SpaceUse {
  /** The final length of all files. */
  readonly fileBytes: number;
  /** The part of it that running loads and rewrites have yet to write. */
  readonly unwrittenBytes: number;
}

/** Returns the free space in `folder` that the WAL does not need. */
function spareDiskBytes({ store, services: { config } }: Engine, folder: string): number {
  const keyBytes = config.isPersistent ? store.uncompressedBytes() : 0;
  return bytesForOtherFiles(diskSpaceOf(folder), keyBytes);
}

/** Throws unless `bytes` fit, if need be without the first files of `droppableBytes`. */
export function reserveSpace(
  engine: Engine,
  folder: string,
  { fileBytes, unwrittenBytes }: SpaceUse,
  bytes: number,
  droppableBytes: readonly number[],
): Reservation {
  const { tableBytesMax, isPersistent } = engine.services.config;
  const onDisk = spareDiskBytes(engine, folder) - unwrittenBytes;
  const allowed = (tableBytesMax || Infinity) - fileBytes;
  let spareBytes = Math.min(onDisk, allowed) - bytes;
  let droppedCount = 0;
  for (; spareBytes < 0 && droppedCount < droppableBytes.length; droppedCount++) {
    spareBytes += droppableBytes[droppedCount];
  }
  if (spareBytes >= 0) return { droppedCount, spareBytes };
  const left = formatMemorySize(Math.max(0, Math.min(onDisk, allowed)));
  const [reason, remedy] = allowed < onDisk
    ? [`--table-disk-limit leaves ${left}`, "raise that limit"]
    : [
      `${folder} has ${left} beyond what other loads${isPersistent ? " and the WAL" : ""} need`,
      isPersistent ? "free or add space" : "set TMPDIR to a larger disk",
    ];
  throw new TableError(
    `the version does not fit on the disk: it needs ${formatMemorySize(bytes)}, and ${reason}. ` +
      `Load fewer --columns, discard a version with mayfly table drop --version, or ${remedy}`,
  );
}
