// The number of keys in each hash slot, so that a cluster node can count only the keys it serves.
//
//   for each database and slot   int32 keys · keys with a TTL
//
// A slot's keys are in all shards, so the counts change atomically.
import { slotOf, SLOTS } from "../bytes/slots.ts";
import { DATABASE_COUNT } from "../limits.ts";
import { databaseOf, keyBytesOf, keyStartOf } from "./record.ts";
import type { Shard } from "./shard.ts";

const DATABASE_WORDS = SLOTS * 2;

/** Has a nonzero byte for each selected slot. Null selects all slots. */
export type SlotMask = Uint8Array | null;

export function createSlotCountMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(DATABASE_COUNT * DATABASE_WORDS * 4);
}

/** Returns the slot of a record's key. Requires the shard's lock. */
export function slotOfRecord(shard: Shard, ref: number): number {
  const start = keyStartOf(shard, ref);
  return slotOf(shard.u8, start, start + keyBytesOf(shard, ref));
}

/** Returns whether a record's key is in one of the slots. Requires the shard's lock. */
export function isInSlots(shard: Shard, ref: number, slots: SlotMask): boolean {
  return slots === null || slots[slotOfRecord(shard, ref)] !== 0;
}

/** Adjusts the counts of the slot that the record belongs to. */
export function countInSlot(shard: Shard, ref: number, keys: number, expiring: number): void {
  const at = databaseOf(shard, ref) * DATABASE_WORDS + slotOfRecord(shard, ref) * 2;
  if (keys !== 0) Atomics.add(shard.slotCounts!, at, keys);
  if (expiring !== 0) Atomics.add(shard.slotCounts!, at + 1, expiring);
}

/** Resets the counts of a database. All shards must be locked. */
export function clearSlotCounts(counts: Int32Array, database: number): void {
  counts.fill(0, database * DATABASE_WORDS, (database + 1) * DATABASE_WORDS);
}

export function sumSlotCounts(
  counts: Int32Array,
  database: number,
  slots: Uint8Array,
): { entries: number; expiring: number } {
  let entries = 0, expiring = 0;
  for (let slot = 0, at = database * DATABASE_WORDS; slot < SLOTS; slot++, at += 2) {
    if (slots[slot] === 0) continue;
    entries += counts[at];
    expiring += counts[at + 1];
  }
  return { entries, expiring };
}
