// Bounds on the size of the next snapshot, for a data directory and for a shard group's storage.
//
// A snapshot can be larger than the last one plus the log. It repeats the names of packed rows in
// each block, and without blocks it has their absent names, which may be in no log.

/** A row's absent names are written twice, and only if they are no longer than its other names. */
const GROWTH_MAX = 3;

export interface DataBounds {
  /** An upper bound on the size of all keys in a snapshot. */
  readonly entryBytesMax: number;
  /** An upper bound on the part of it that those names take. */
  readonly unloggedNameBytes: number;
}

/** The part of the store that has the bounds. */
export interface BoundedStore {
  uncompressedBytes(): number;
  unloggedNameBytes(): number;
}

export function dataBoundsOf(store: BoundedStore): DataBounds {
  return { entryBytesMax: store.uncompressedBytes(), unloggedNameBytes: store.unloggedNameBytes() };
}

/** Returns an upper bound on the next snapshot. The last one and the log take `storedBytes`. */
export function snapshotBytesMax(data: DataBounds, storedBytes: number): number {
  return Math.min(storedBytes + data.unloggedNameBytes, data.entryBytesMax);
}

/** Returns the bytes that one logged byte adds to a snapshot, if new keys are like the present ones. */
export function growthPerLogByte({ entryBytesMax, unloggedNameBytes }: DataBounds): number {
  if (unloggedNameBytes <= 0) return 1;
  return Math.min(GROWTH_MAX, entryBytesMax / Math.max(1, entryBytesMax - unloggedNameBytes));
}
