// Change counters for the keys of a shard under WATCH.
//
// The table is in shared memory, so it sees the writes of every worker. Without watches, a write
// only reads one word of the shard's header. All functions require the shard's lock.
import { countInterest } from "../interests.ts";
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";

const WATCHERS_AT = 1;
const CHANGES_AT = 2;
const BUCKET_WORDS = L.WATCH_BUCKET_ENTRIES * L.WATCH_ENTRY_WORDS;
/**
 * The slot of a watch whose bucket is full. Any change in the shard then counts as a change of the
 * key.
 */
const WHOLE_SHARD = -1;
/** The bits of the lock word that count changes. */
const LOCK_COUNT_MASK = ~3;

/** The state when a watch began, for `hasChanged()`. */
export interface WatchMark {
  readonly hash: number;
  readonly slot: number;
  readonly changes: number;
}

/** Starts watching the keys with this hash, which is nearly always one key. */
export function addWatch(shard: Shard, hash: number): WatchMark {
  const { words, watches } = shard;
  countInterest(shard, hash, 1);
  const base = bucketOf(shard, hash);
  let slot = WHOLE_SHARD;
  for (let at = base; at < base + BUCKET_WORDS; at += L.WATCH_ENTRY_WORDS) {
    if (watches[at + WATCHERS_AT] > 0 && watches[at] === hash) {
      slot = at;
      break;
    }
    if (slot === WHOLE_SHARD && watches[at + WATCHERS_AT] === 0) slot = at;
  }
  if (slot === WHOLE_SHARD || watches[slot + WATCHERS_AT] === 0) words[L.WATCHED_KEYS]++;
  if (slot === WHOLE_SHARD) return { hash, slot, changes: words[L.LOCK] & LOCK_COUNT_MASK };
  watches[slot] = hash;
  watches[slot + WATCHERS_AT]++;
  return { hash, slot, changes: watches[slot + CHANGES_AT] };
}

export function removeWatch(shard: Shard, mark: WatchMark): void {
  countInterest(shard, mark.hash, -1);
  if (mark.slot === WHOLE_SHARD || --shard.watches[mark.slot + WATCHERS_AT] === 0) {
    shard.words[L.WATCHED_KEYS]--;
  }
}

/** Whether a key with the watched hash has changed since `addWatch()`. */
export function hasChanged(shard: Shard, mark: WatchMark): boolean {
  return mark.slot === WHOLE_SHARD
    ? (shard.words[L.LOCK] & LOCK_COUNT_MASK) !== mark.changes
    : shard.watches[mark.slot + CHANGES_AT] !== mark.changes;
}

/** Counts a change of a key with this hash. Called only if the shard has watches. */
export function noteChange(shard: Shard, hash: number): void {
  const watches = shard.watches, base = bucketOf(shard, hash);
  for (let at = base; at < base + BUCKET_WORDS; at += L.WATCH_ENTRY_WORDS) {
    if (watches[at + WATCHERS_AT] > 0 && watches[at] === hash) {
      watches[at + CHANGES_AT] = (watches[at + CHANGES_AT] + 1) | 0;
      return;
    }
  }
}

function bucketOf(shard: Shard, hash: number): number {
  return ((hash >>> shard.addressShift) & (L.WATCH_BUCKETS - 1)) * BUCKET_WORDS;
}
