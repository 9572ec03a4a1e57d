// FLUSHDB and FLUSHALL in the store. A shard that has keys of other databases hides the flushed ones
// (see `flushed_keys.ts`). Any other shard is cleared at once.
import { DATABASE_COUNT } from "../limits.ts";
import { clearIndex } from "./buckets/bucket_index.ts";
import type { ChangeListeners } from "./change_listeners.ts";
import { removeAt } from "./entries.ts";
import { clearEvictableCounts } from "./eviction/evictable_keys.ts";
import { forgetFlushed, freeFlushedDatabase, hideDatabase } from "./flushed_keys.ts";
import * as L from "./layout.ts";
import { clearArena } from "./memory/arena.ts";
import { clearWords } from "./memory/word_ranges.ts";
import { dropAllRows } from "./rows/packed_row.ts";
import type { Shard } from "./shard.ts";
import * as lock from "./shard_lock.ts";
import type { ChangeMarks } from "./shared_state/change_marks.ts";
import { clearSlotCounts } from "./slot_counts.ts";
import { entryCounts } from "./totals.ts";

/** The part of `Store` that a flush uses. */
interface FlushableStore {
  readonly shards: readonly Shard[];
  readonly changeMarks: ChangeMarks;
  readonly listeners: ChangeListeners;
}

/** Implements `Store.flush()`. */
export function flush(store: FlushableStore, database: number, whileLocked: () => void): void {
  flushLazily(store, database, () => {
    if (database >= 0) {
      for (const shard of store.shards) freeFlushedDatabase(shard, database, removeAt);
    }
    whileLocked();
  });
}

/** Implements `Store.flushLazily()`. */
export function flushLazily(
  { shards, changeMarks, listeners }: FlushableStore,
  database: number,
  whileLocked: () => void,
): void {
  for (const shard of shards) lock.enterWrite(shard.words);
  const { slotCounts } = shards[0];
  const flushed: number[] = [];
  for (let each = 0; slotCounts !== null && each < DATABASE_COUNT; each++) {
    if ((database < 0 || each === database) && entryCounts(shards, each).entries > 0) {
      flushed.push(each);
    }
  }
  for (const shard of shards) flushShard(shard, database);
  for (const each of flushed) clearSlotCounts(slotCounts!, each);
  changeMarks.countFlush(database);
  listeners.replaced(database);
  whileLocked();
  for (const shard of shards) lock.leaveWrite(shard.words);
}

function flushShard(shard: Shard, database: number): void {
  const words = shard.words;
  if (
    database >= 0 && words[L.ENTRIES] - words[L.FLUSHED_KEYS] > words[L.DB_ENTRIES + database]
  ) {
    hideDatabase(shard, database);
    return;
  }
  forgetFlushed(shard);
  clearIndex(shard);
  dropAllRows(shard);
  shard.counts[L.INTEGER_MEMBERS] = 0;
  shard.counts[L.SCORED_MEMBERS] = 0;
  clearArena(shard);
  clearWords(words, L.DB_ENTRIES, L.DB_EXPIRING + DATABASE_COUNT);
  clearWords(words, L.DATABASE_GROUPS, L.DATABASE_GROUPS + L.GROUP_COUNT);
  clearWords(words, L.COMPRESSED, L.COMPRESSED_UNITS + 1);
  clearWords(words, L.DISK_VALUES, L.DISK_VALUE_REST + 1);
  clearEvictableCounts(shard);
}
