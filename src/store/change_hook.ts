// The one place that a change of a key goes through, to reach the watches of the key and the thread's listeners.
//
// One word of the shard's header counts every interest in it: callers look at that word first, and call nothing here where
// it is 0. The caller holds the shard's lock for changes in every function here.
import type { ChangeEvent } from "./change_listeners.ts";
import type { KeyRange } from "./entries.ts";
import { isWanted } from "./interests.ts";
import * as L from "./layout.ts";
import { databaseOf, keyBytesOf, keyStartOf, typeOf } from "./record.ts";
import type { Shard } from "./shard.ts";
import { noteChange } from "./tables/watch_table.ts";

/** The key was changed. */
export function tellChange(shard: Shard, event: ChangeEvent, key: KeyRange): void {
  if (!isWanted(shard, key.hash)) return;
  noteChange(shard, key.hash);
  const { listeners } = shard, { database, view, start, end } = key;
  if (!listeners.mayWant(shard.number, key.hash)) return;
  const bytes = new Uint8Array(view.buffer, view.byteOffset + start, end - start);
  listeners.changed(event, database, bytes, key.hash);
}

/**
 * The same for the key of a record, to those alone who listen to every key: of what expires or is evicted a watch sees that it
 * is gone, and one that began when the key had expired already must not break. A stream is always reported, because
 * clients may be blocked on its groups.
 */
export function tellRecord(shard: Shard, event: ChangeEvent, ref: number): void {
  if (shard.words[L.LISTENERS] === 0 && typeOf(shard, ref) !== L.TYPE_STREAM) return;
  const start = keyStartOf(shard, ref), end = start + keyBytesOf(shard, ref);
  shard.listeners.changed(event, databaseOf(shard, ref), shard.u8.subarray(start, end), null);
}
