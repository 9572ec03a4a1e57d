// Whether a folder has the space for new files of tables.
import { formatMemorySize } from "../../config/memory_size.ts";
import type { Engine } from "../../engine/engine.ts";
import { TABLES_MEMORY_SHARE } from "../../limits.ts";
import { TableError } from "../../table_format/table_error.ts";
import { diskSpaceOf, isInMemory } from "../../wal/disk/disk_space.ts";
import { bytesForOtherFiles } from "../../wal/disk/space_policy.ts";
import { limitBytesOf, unevictableBytes } from "../memory/table_memory.ts";

export interface SpaceUse {
  /** The final length of all files. */
  readonly fileBytes: number;
  /** The part of it that running loads and rewrites have yet to write. */
  readonly unwrittenBytes: number;
}

/** One of the limits on new files. `source` completes "... leaves 5 MiB". */
interface Bound {
  readonly bytes: number;
  readonly source: string;
  readonly remedy: string;
}

/** Returns the space that `bytes` leave, which is negative by at most `droppableBytes`. Throws otherwise. */
export async function spaceLeftBy(
  engine: Engine,
  folder: string,
  use: SpaceUse,
  bytes: number,
  droppableBytes: number,
): Promise<number> {
  const [tightest] = (await boundsOf(engine, folder, use)).sort((a, b) => a.bytes - b.bytes);
  if (bytes <= tightest.bytes + droppableBytes) return tightest.bytes - bytes;
  throw new TableError(
    `the version does not fit on the disk: it needs ${formatMemorySize(bytes)}, and ` +
      `${tightest.source} leaves ${formatMemorySize(Math.max(0, tightest.bytes))}. Load fewer ` +
      `--columns, discard a version with mayfly table drop --version, or ${tightest.remedy}`,
  );
}

async function boundsOf(engine: Engine, folder: string, use: SpaceUse): Promise<Bound[]> {
  const { store, services: { config: { tableBytesMax, isPersistent: hasWal, cluster } } } = engine;
  // A cluster's node writes temporary snapshots.
  const isPersistent = hasWal || cluster !== null;
  const keyBytes = isPersistent ? store.uncompressedBytes() : 0;
  const bounds: Bound[] = [{
    bytes: bytesForOtherFiles(diskSpaceOf(folder), keyBytes) - use.unwrittenBytes,
    source: `beyond what other loads${
      hasWal ? " and the WAL" : isPersistent ? " and snapshots" : ""
    } need, ${folder}`,
    remedy: isPersistent ? "free or add space" : "set TMPDIR to a larger disk",
  }];
  if (tableBytesMax > 0) {
    const bytes = tableBytesMax - use.fileBytes;
    bounds.push({ bytes, source: "--table-disk-limit", remedy: "raise that limit" });
  }
  if (isInMemory(folder)) {
    bounds.push({
      bytes: TABLES_MEMORY_SHARE * limitBytesOf(engine) - await unevictableBytes(engine),
      source: `${folder} is a tmpfs, for which maxmemory`,
      remedy: "raise maxmemory, or use a folder on a disk",
    });
  }
  return bounds;
}
