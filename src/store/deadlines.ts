// The per-key state of cache rules: the soft TTL, the maximum age and the transient flag. The shard
// must be locked for writing, and `ref` must be the record that the last lookup found.
import { setExpiry } from "./entries.ts";
import * as L from "./layout.ts";
import { assertWriteLocked } from "./lock_checks.ts";
import { allocateSlot, freeSlot, slotUnits } from "./memory/arena.ts";
import { type Deadlines, inlineBytesOf, keyBytesOf, keyStartOf, valueStartOf } from "./record.ts";
import type { Shard } from "./shard.ts";

/**
 * Sets a record's expiry time, soft TTL and maximum age. Returns the record, which may have moved,
 * or 0 if the shard's address space is exhausted.
 */
export function setDeadlines(shard: Shard, ref: number, deadlines: Deadlines): number {
  assertWriteLocked(shard);
  const { expiresAtMs, softEndsAtMs, ageEndsAtMs } = deadlines;
  const wanted = (expiresAtMs === 0 ? 0 : L.FLAG_EXPIRY) |
    (softEndsAtMs === 0 ? 0 : L.FLAG_SOFT_TTL) | (ageEndsAtMs === 0 ? 0 : L.FLAG_MAX_AGE);
  if ((wanted & ~shard.i32[ref * 2]) !== 0) ref = addFields(shard, ref, wanted);
  if (ref === 0) return 0;
  const header = shard.i32[ref * 2];
  let at = valueStartOf(shard, ref);
  if ((header & L.FLAG_SOFT_TTL) !== 0) shard.view.setFloat64(at -= 8, softEndsAtMs, true);
  if ((header & L.FLAG_MAX_AGE) !== 0) shard.view.setFloat64(at - 8, ageEndsAtMs, true);
  return setExpiry(shard, ref, expiresAtMs);
}

export function setTransient(shard: Shard, ref: number, isTransient: boolean): void {
  assertWriteLocked(shard);
  if (isTransient) shard.i32[ref * 2] |= L.FLAG_TRANSIENT;
  else shard.i32[ref * 2] &= ~L.FLAG_TRANSIENT;
}

/**
 * Adds the time fields that `flags` name. Keeps the expiry time; the caller sets the other times.
 */
function addFields(shard: Shard, ref: number, flags: number): number {
  const { i32, u8 } = shard, before = i32[ref * 2], header = before | flags;
  const keyStart = keyStartOf(shard, ref), keyBytes = (keyBytesOf(shard, ref) + 3) & ~3;
  const valueStart = valueStartOf(shard, ref), valueBytes = inlineBytesOf(shard, ref);
  const keyOffset = L.RECORD_HEADER_BYTES + ((header & L.FLAG_EXPIRY) >> L.EXPIRY_TO_BYTES);
  const valueOffset = keyOffset + keyBytes + ((header & L.FLAG_SOFT_TTL) >> L.SOFT_TTL_TO_BYTES) +
    ((header & L.FLAG_MAX_AGE) >> L.MAX_AGE_TO_BYTES);
  const units = (valueOffset + valueBytes + 7) >>> 3;
  // The write has already happened, so these few bytes may overdraw `maxmemory`.
  const created = units <= slotUnits(shard, ref) ? ref : allocateSlot(shard, units, true);
  if (created === 0) return 0;
  // Copy back to front, because the record may stay in its slot.
  u8.copyWithin(created * 8 + valueOffset, valueStart, valueStart + valueBytes);
  u8.copyWithin(created * 8 + keyOffset, keyStart, keyStart + keyBytes);
  if ((header & L.FLAG_EXPIRY) !== 0) {
    shard.f64[created + 1] = (before & L.FLAG_EXPIRY) === 0 ? 0 : shard.f64[ref + 1];
  }
  i32[created * 2 + 1] = i32[ref * 2 + 1];
  i32[created * 2] = header;
  if (created !== ref) {
    shard.buckets[shard.slot + L.BUCKET_REFS] = created;
    freeSlot(shard, ref);
  }
  return created;
}
