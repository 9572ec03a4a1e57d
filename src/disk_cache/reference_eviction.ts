// Evicts keys whose value is on disk. Each removal is logged, or a restart would bring the key
// back.
//
// Cache rules are not consulted, because the value's space is about to be reused or is unreadable.
// The carrier moves protected values away before that. Keys are evicted one by one, so after a crash
// one key of an MSET or transaction may be missing, as after any eviction.

import {
  type DiskEvictionCause,
  type DiskReference,
  diskReferences,
  entries,
  type Evictor,
  type KeyRange,
  record,
  type Shard,
  type Store,
} from "../store/store.ts";

/** The number of buckets scanned per lock acquisition: up to about 300 keys. */
export const CHAINS_PER_LOCK = 32;

/** A key, and the disk reference that it had when it was looked up. */
export interface KeyOnDisk {
  readonly key: KeyRange;
  readonly reference: DiskReference;
}

/** Copies a record's key and disk reference. Without the lock the result may be torn. */
export function keyOnDisk(store: Store, shard: Shard, ref: number): KeyOnDisk {
  return { key: store.copyKey(shard, ref), reference: diskReferences.referenceOf(shard, ref) };
}

/** Returns the key's record if it still has the reference and the form, or 0. Requires the lock. */
export function findOnDisk(
  shard: Shard,
  { key, reference }: KeyOnDisk,
  hasForm: (shard: Shard, ref: number) => boolean = record.isOnDisk,
): number {
  const ref = entries.findKey(shard, key);
  const isSame = ref !== 0 && hasForm(shard, ref) &&
    diskReferences.isSameReference(diskReferences.referenceOf(shard, ref), reference);
  return isSame ? ref : 0;
}

/**
 * Evicts the key if it still has the same disk reference, and returns whether it did. Afterwards,
 * `evictor.isStarved` says whether the WAL lacked space. Takes the shard's lock, unless a
 * transaction of this thread holds it.
 */
export function evictOnDisk(
  store: Store,
  evictor: Evictor,
  found: KeyOnDisk,
  cause: DiskEvictionCause,
): boolean {
  const shard = store.shardOf(found.key.hash);
  evictor.isStarved = false;
  store.enterWrite(shard);
  const isEvicted = findOnDisk(shard, found) !== 0 && evictor.evictFound(shard, cause);
  store.leaveWrite(shard);
  return isEvicted;
}

export type RecordTest = (shard: Shard, ref: number) => boolean;

export function isBelow(position: number): RecordTest {
  return (shard, ref) => diskReferences.positionOf(shard, ref) < position;
}

/**
 * Evicts the shard's keys whose values are on disk and pass `isDue`. Between steps it yields
 * whether the WAL lacks space. Backed values go to `detach`, which returns false in that case.
 */
export function* sweepShard(
  store: Store,
  evictor: Evictor,
  shard: Shard,
  isDue: RecordTest,
  cause: DiskEvictionCause,
  detach: (found: KeyOnDisk) => boolean = () => true,
): Generator<boolean, void> {
  const due: KeyOnDisk[] = [];
  const visit = (_: Shard, ref: number) => {
    if (record.hasDiskReference(shard, ref) && isDue(shard, ref)) {
      due.push(keyOnDisk(store, shard, ref));
    }
  };
  let cursor = 0;
  do {
    cursor = store.scanShard(shard, cursor, CHAINS_PER_LOCK, visit);
    for (const found of due.splice(0)) {
      while (!evictOnDisk(store, evictor, found, cause) && (evictor.isStarved || !detach(found))) {
        yield true;
      }
    }
    yield false;
  } while (cursor !== 0);
}
