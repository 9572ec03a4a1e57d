// Lookup of the key that owns a part, for any value type.
//
// The caller holds the shard's write lock.
import { bucketWord, nextBucketWord } from "../buckets/bucket_index.ts";
import * as L from "../layout.ts";
import { firstValuePart, isValuePart, relinkNeighbours } from "./long_value.ts";
import { ownerHashOf } from "./part.ts";
import { isAnchor, linkRemoteSlot, remoteBankOf, remoteSlotOf } from "./remote_slot.ts";
import { mayHaveParts } from "../record.ts";
import type { Shard } from "../shard.ts";
import { valueTypeOf } from "../value_types.ts";

/**
 * Returns the index slot of the key that owns `part`, or 0 if its value is still being built. `at`
 * is the part's current location, which differs from `part` while it is being moved.
 */
export function ownerSlot(shard: Shard, part: number, at: number): number {
  if (isValuePart(shard, at)) {
    // The owner refers only to the first part of a long value.
    const first = firstValuePart(shard, at);
    if (first !== at) part = at = first;
  }
  return findOwner(shard, ownerHashOf(shard, at), part, at) || findRenamedOwner(shard, part, at);
}

/** Searches the placed keys, whose parts may have the hash of a former name. */
function findRenamedOwner(shard: Shard, part: number, at: number): number {
  const hashes = shard.placements.of(shard.number).inside;
  for (let i = 0; i < hashes.length; i++) {
    const slot = findOwner(shard, hashes[i], part, at);
    if (slot === 0) continue;
    // The next part of the page probably has the same owner.
    if (i > 0) hashes.unshift(...hashes.splice(i, 1));
    return slot;
  }
  return 0;
}

function findOwner(shard: Shard, hash: number, part: number, at: number): number {
  const { buckets } = shard;
  for (
    let base = bucketWord(shard, hash >>> shard.addressShift);
    base !== 0;
    base = nextBucketWord(shard, base)
  ) {
    for (let slot = base; slot < base + L.BUCKET_SLOTS; slot++) {
      if (buckets[slot] !== hash) continue;
      const owner = buckets[slot + L.BUCKET_REFS];
      if (owner === 0 || !mayHaveParts(shard, owner)) continue;
      if (valueTypeOf(shard, owner).ownsPart(shard, owner, part, at)) return slot;
    }
  }
  return 0;
}

/** Updates the references to a part that has moved from one arena slot to another. */
export function relinkPart(shard: Shard, from: number, to: number): void {
  if (isAnchor(shard, to)) linkRemoteSlot(to, remoteBankOf(shard, to), remoteSlotOf(shard, to));
  if (isValuePart(shard, to) && !relinkNeighbours(shard, to)) return;
  const slot = ownerSlot(shard, from, to);
  if (slot === 0) throw new Error(`shard ${shard.number}: no value refers to part ${from}`);
  const owner = shard.buckets[slot + L.BUCKET_REFS];
  valueTypeOf(shard, owner).relinkPart(shard, owner, from, to);
}
