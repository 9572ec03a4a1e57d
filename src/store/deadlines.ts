// The per-key state of cache rules: the soft TTL, the maximum age and the transient flag. The shard
// must be locked for writing, and `ref` must be the record that the last lookup found.
import { setExpiry } from "./entries.ts";
import * as L from "./layout.ts";
import { allocateSlot, freeSlot, slotUnits } from "./memory/arena.ts";
import { type Deadlines, insideBytesOf, keyBytesOf, keyStartOf, valueStartOf } from "./record.ts";
import type { Shard } from "./shard.ts";

/** Returns the record, which may have moved, or 0 if the shard's address space is exhausted. */
export function setDeadlines(shard: Shard, ref: number, deadlines: Deadlines): number {
  const { expiresAtMs, softEndsAtMs, ageEndsAtMs } = deadlines;
  const wanted = (expiresAtMs === 0 ? 0 : L.FLAG_EXPIRY) |
    (softEndsAtMs === 0 ? 0 : L.FLAG_SOFT_END) | (ageEndsAtMs === 0 ? 0 : L.FLAG_MAX_AGE);
  if ((wanted & ~shard.i32[ref * 2]) !== 0) ref = addFields(shard, ref, wanted);
  if (ref === 0) return 0;
  const head = shard.i32[ref * 2];
  let at = valueStartOf(shard, ref);
  if ((head & L.FLAG_SOFT_END) !== 0) shard.view.setFloat64(at -= 8, softEndsAtMs, true);
  if ((head & L.FLAG_MAX_AGE) !== 0) shard.view.setFloat64(at - 8, ageEndsAtMs, true);
  return setExpiry(shard, ref, expiresAtMs);
}

export function setTransient(shard: Shard, ref: number, isTransient: boolean): void {
  if (isTransient) shard.i32[ref * 2] |= L.FLAG_TRANSIENT;
  else shard.i32[ref * 2] &= ~L.FLAG_TRANSIENT;
}

/** Adds the time fields that `flags` name. Keeps the expiry time; the caller sets the others. */
function addFields(shard: Shard, ref: number, flags: number): number {
  const { i32, u8 } = shard, before = i32[ref * 2], head = before | flags;
  const keyStart = keyStartOf(shard, ref), keyBytes = (keyBytesOf(shard, ref) + 3) & ~3;
  const valueStart = valueStartOf(shard, ref), valueBytes = insideBytesOf(shard, ref);
  const keyOffset = L.RECORD_HEADER_BYTES + ((head & L.FLAG_EXPIRY) >> L.EXPIRY_TO_BYTES);
  const valueOffset = keyOffset + keyBytes + ((head & L.FLAG_SOFT_END) >> L.SOFT_END_TO_BYTES) +
    ((head & L.FLAG_MAX_AGE) >> L.MAX_AGE_TO_BYTES);
  const units = (valueOffset + valueBytes + 7) >>> 3;
  // The write has already happened, so these few bytes may overdraw `maxmemory`.
  const made = units <= slotUnits(shard, ref) ? ref : allocateSlot(shard, units, true);
  if (made === 0) return 0;
  // Back to front, because the record may stay in its slot.
  u8.copyWithin(made * 8 + valueOffset, valueStart, valueStart + valueBytes);
  u8.copyWithin(made * 8 + keyOffset, keyStart, keyStart + keyBytes);
  if ((head & L.FLAG_EXPIRY) !== 0) {
    shard.f64[made + 1] = (before & L.FLAG_EXPIRY) === 0 ? 0 : shard.f64[ref + 1];
  }
  i32[made * 2 + 1] = i32[ref * 2 + 1];
  i32[made * 2] = head;
  if (made !== ref) {
    shard.buckets[shard.slot + L.BUCKET_REFS] = made;
    freeSlot(shard, ref);
  }
  return made;
}
