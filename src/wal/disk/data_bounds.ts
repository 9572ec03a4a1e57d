// Bounds on the size of the next snapshot, for a data directory and for a shard group's storage.
//
// A snapshot can be larger than the last one plus the log. It repeats the absent names of packed
// rows, which no log has if those fields have expired, or were never written.

/** A row's absent names are written twice, and only if they are no longer than its other names. */
const GROWTH_MAX = 3;

export interface DataBounds {
  /** An upper bound on the size of all keys in a snapshot. */
  readonly entryBytesMax: number;
  /** An upper bound on the part of it that absent names take. */
  readonly absentNameBytes: number;
}

/** The part of the store that has the bounds. */
export interface BoundedStore {
  uncompressedBytes(): number;
  absentNameBytes(): number;
}

export function dataBoundsOf(store: BoundedStore): DataBounds {
  return { entryBytesMax: store.uncompressedBytes(), absentNameBytes: store.absentNameBytes() };
}

/** Returns an upper bound on the next snapshot. The last one and the log take `storedBytes`. */
export function snapshotBytesMax(data: DataBounds, storedBytes: number): number {
  return Math.min(storedBytes + data.absentNameBytes, data.entryBytesMax);
}

/** Returns the bytes that one logged byte adds to a snapshot, if new keys are like the present ones. */
export function growthPerLogByte({ entryBytesMax, absentNameBytes }: DataBounds): number {
  if (absentNameBytes <= 0) return 1;
  return Math.min(GROWTH_MAX, entryBytesMax / Math.max(1, entryBytesMax - absentNameBytes));
}
