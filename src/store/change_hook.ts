// The hook that reports every change of a key to its watchers and to this thread's listeners.
//
// An interest is a listener, a WATCH, a blocked client or a lease (see `interests.ts`). One word in
// the shard's header counts them all. Callers check that word first, and skip the hook if it is 0.
// The caller holds the shard's write lock.
import type { ChangeEvent } from "./change_listeners.ts";
import type { KeyRange } from "./entries.ts";
import { hasInterestIn } from "./interests.ts";
import * as L from "./layout.ts";
import { databaseOf, keyBytesOf, keyStartOf, typeOf } from "./record.ts";
import type { Shard } from "./shard.ts";
import { noteChange } from "./shared_state/watch_table.ts";

/** Reports that a command changed the key. */
export function notifyChange(shard: Shard, event: ChangeEvent, key: KeyRange): void {
  if (!hasInterestIn(shard, key.hash)) return;
  noteChange(shard, key.hash);
  const { listeners } = shard, { database, view, start, end } = key;
  if (!listeners.mayWant(shard.number, key.hash)) return;
  const bytes = new Uint8Array(view.buffer, view.byteOffset + start, end - start);
  listeners.changed(event, database, bytes, key.hash);
}

/**
 * Reports the expiry or eviction of a record's key to this thread's listeners. It does so if the
 * key is a stream, because clients may be blocked on its groups, or if any listener wants all keys.
 *
 * WATCH is not notified. It detects a missing key itself, and a WATCH that began after the key had
 * expired must not abort its transaction.
 */
export function notifyRecordChange(shard: Shard, event: ChangeEvent, ref: number): void {
  if (shard.words[L.LISTENERS] === 0 && typeOf(shard, ref) !== L.TYPE_STREAM) return;
  const start = keyStartOf(shard, ref), end = start + keyBytesOf(shard, ref);
  shard.listeners.changed(event, databaseOf(shard, ref), shard.u8.subarray(start, end), null);
}
