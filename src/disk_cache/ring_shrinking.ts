// Moves the disk cache's values into a smaller file, after loading and before clients are served.
//
// Once the old ring is compacted, its last lap is copied. Values keep their positions, so no
// reference changes. The old file is copied from its end and truncated after each step, so little
// free space is needed, and its size tells the next start where to continue after a crash.

import type { CacheRules } from "../config/cache_rules.ts";
import { createDiskMemory, Store, type StoreMemory } from "../store/store.ts";
import { BatchWriter } from "./batch_writer.ts";
import { type CompactionParts, compactRing, oldestPosition } from "./ring_compaction.ts";
import {
  ioBytes,
  ITEM_HEADER_BYTES,
  loadedHead,
  locate,
  type OldRing,
  type RingFile,
  type RingLayout,
  SECTOR_BYTES,
} from "./ring_file.ts";

const STEP_BYTES = 8 * 2 ** 20;

export interface ShrinkingParts extends Omit<CompactionParts, "store" | "writer"> {
  readonly storeMemory: StoreMemory;
  readonly rules: CacheRules;
  readonly old: OldRing;
  readonly oldFile: RingFile & { truncate(sizeBytes: number): void };
  readonly file: RingFile;
  /** Blocks until the WAL is synced, or throws. */
  syncWal(): void;
}

/** A part of a ring that is contiguous in its file. */
interface Extent {
  readonly position: number;
  readonly offset: number;
  readonly count: number;
}

/** Moves the values that fit from `oldFile` to `file`. Throws on a disk error. */
export function shrinkRing(parts: ShrinkingParts): void {
  const { storeMemory, old, oldFile, syncWal } = parts, { disk, shards } = new Store(storeMemory);
  const oldMemory = createDiskMemory(shards.length, { ...old, valueBytesMin: 0, driveBytes: 0 });
  const store = new Store({ ...storeMemory, disk: oldMemory });
  store.useRules(parts.rules);
  store.disk.head = loadedHead(disk.loadedEnds);
  if (old.fileBytes >= SECTOR_BYTES + old.capacityBytes) {
    const writer = new BatchWriter(oldFile, store.disk, () => {}, () => {
      syncWal();
      return () => true;
    });
    // The caller's view of the shards may have other rules.
    const evict: CompactionParts["evict"] = (isDue) =>
      parts.evict((shard, ref) => isDue(store.shards[shard.number], ref));
    compactRing({ ...parts, store, writer, evict }, disk.capacityBytes);
    syncWal();
  }
  const { head } = store.disk, oldest = Math.max(oldestPosition(store), head - disk.capacityBytes);
  moveRange(parts, disk, oldest - oldest % SECTOR_BYTES, head);
  disk.loadedEnds[0] = head - ITEM_HEADER_BYTES;
}

function moveRange(
  { old, oldFile, file }: ShrinkingParts,
  layout: RingLayout,
  start: number,
  end: number,
): void {
  const buffer = ioBytes(STEP_BYTES);
  for (const from of extentsOf(old, start, end).sort((a, b) => b.offset - a.offset)) {
    const count = Math.min(from.count, old.fileBytes - from.offset);
    if (count <= 0) continue;
    oldFile.truncate(from.offset + count);
    if (oldFile.readSync(buffer.subarray(0, count), from.offset) < count) {
      throw new Error("a read was incomplete");
    }
    for (const to of extentsOf(layout, from.position, from.position + count)) {
      const at = to.position - from.position;
      file.write(buffer.subarray(at, at + to.count), to.offset);
    }
    file.sync();
  }
  oldFile.truncate(SECTOR_BYTES);
  oldFile.sync();
}

function extentsOf(layout: RingLayout, start: number, end: number): Extent[] {
  const extents: Extent[] = [];
  for (let position = start; position < end; position += extents.at(-1)!.count) {
    extents.push({ position, ...locate(position, Math.min(STEP_BYTES, end - position), layout) });
  }
  return extents;
}
