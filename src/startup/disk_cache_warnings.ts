// Startup warnings about a place or size of the disk cache that defeats it or endangers the WAL.

import { statfsSync } from "node:fs";
import type { Config } from "../config/config.ts";
import { formatMemorySize } from "../config/memory_size.ts";
import type { CacheFile } from "../disk_cache/cache_file.ts";
import { DISK_KEYS_FRACTION_MAX, DISK_VALUE_FRACTION_MAX } from "../limits.ts";
import { diskSpaceOf } from "../wal/disk/disk_space.ts";

const IN_MEMORY = "keeps files in memory", REMOTE = "makes each read a network request";
/** Unsuitable file systems, by their magic number in Linux's statfs(2). */
const FILE_SYSTEMS: Readonly<Record<number, string>> = {
  0x01021994: `tmpfs, which ${IN_MEMORY}`,
  0x858458f6: `ramfs, which ${IN_MEMORY}`,
  0x6969: `NFS, which ${REMOTE}`,
  0xff534d42: `CIFS, which ${REMOTE}`,
  0xfe534d42: `SMB, which ${REMOTE}`,
  0x00c36400: `CephFS, which ${REMOTE}`,
};
const OVERLAY = 0x794c7630;
/** The memory of a key on disk whose name is a SHA-256 digest. */
const KEY_BYTES = 128;
/** Embeddings and answers are rarely larger. */
const COMMON_VALUE_BYTES_MAX = 16_384;
/** The space that the WAL and snapshots need, as a multiple of `maxmemory`. */
const WAL_SPACE_FACTOR = 3;

export interface CachePlace {
  /** The file system's magic number, or 0 if it is unknown. */
  readonly type: number;
  readonly isReserved: boolean;
  /** The space that the WAL and snapshots have, or null if they are not on this file system. */
  readonly walSpaceBytes: number | null;
}

export function placeOf({ isPersistent, dataDir }: Config, path: string): CachePlace {
  try {
    const { dev, blocks, size } = Deno.statSync(path);
    const walSpaceBytes = isPersistent && Deno.statSync(dataDir).dev === dev
      ? [...Deno.readDirSync(dataDir)].filter(({ name }) =>
        /^(?:wal|snapshot)-(?!table-)/.test(name)
      )
        .reduce(
          (sum, { name }) => sum + Deno.statSync(`${dataDir}/${name}`).size,
          diskSpaceOf(path).freeBytes,
        )
      : null;
    return {
      type: statfsSync(path).type >>> 0,
      isReserved: (blocks ?? Infinity) * 512 >= size,
      walSpaceBytes,
    };
  } catch {
    // Some shared folders do not support statfs.
    return { type: 0, isReserved: true, walSpaceBytes: null };
  }
}

export function diskCacheWarnings(
  config: Pick<Config, "maxmemoryBytes" | "diskCacheValueBytesMin" | "isPersistent">,
  { capacityBytes, growthError }: Pick<CacheFile, "capacityBytes" | "growthError">,
  { type, isReserved, walSpaceBytes }: CachePlace,
): string[] {
  const { maxmemoryBytes, diskCacheValueBytesMin: valueBytesMin } = config;
  const keysMax = Math.floor(maxmemoryBytes * DISK_KEYS_FRACTION_MAX / KEY_BYTES);
  const leftBytes = Math.max(0, (walSpaceBytes ?? Infinity) - (isReserved ? 0 : capacityBytes));
  const walBytes = maxmemoryBytes * WAL_SPACE_FACTOR;
  return [
    growthError !== null && `cannot grow (${growthError}), and keeps its size and its values`,
    type in FILE_SYSTEMS && `is on ${FILE_SYSTEMS[type]}: put --disk-cache-dir on a local SSD`,
    type === OVERLAY && config.isPersistent && walSpaceBytes === null &&
    "is lost with its container: put --disk-cache-dir on a volume",
    capacityBytes < maxmemoryBytes &&
    `is smaller than maxmemory (${
      formatMemorySize(maxmemoryBytes)
    }), and adds few hits: raise --disk-cache`,
    valueBytesMin > capacityBytes * DISK_VALUE_FRACTION_MAX &&
    "takes no value, because --disk-cache-min-bytes is above a quarter of --disk-cache",
    capacityBytes / keysMax > Math.max(valueBytesMin, COMMON_VALUE_BYTES_MAX) &&
    `can fill only with values of ${Math.ceil(capacityBytes / keysMax / 1024)}kb or more, ` +
      `because maxmemory holds about ${keysMax} of its keys`,
    leftBytes < walBytes &&
    `leaves ${formatMemorySize(leftBytes)} for the WAL and snapshots, which may need ` +
      `${formatMemorySize(walBytes)}: lower --disk-cache, or set --disk-cache-dir`,
  ].filter((text) => text !== false).map((text) => `the disk cache ${text}`);
}
