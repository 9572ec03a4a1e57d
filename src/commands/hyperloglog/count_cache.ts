// A per-worker cache of recent PFCOUNT results. Redis caches the count in the value, but in mayfly
// a read must not write. Comparing a sketch with a cached copy is many times faster than computing
// its count.
import { isPrefix } from "../../bytes/piecewise_bytes.ts";

/** The number of cache entries, which together hold at most 1 MiB of sketches. */
const CACHE_ENTRIES = 64;
const cache = new Array<{ readonly sketch: Uint8Array; readonly count: number } | undefined>(
  CACHE_ENTRIES,
);

/** Returns the cached count for the sketch `bytes[0..length)`, or −1. `keyHash` selects the entry. */
export function findCachedCount(keyHash: number, bytes: Uint8Array, length: number): number {
  const entry = cache[(keyHash >>> 8) % CACHE_ENTRIES];
  return entry?.sketch.length === length && isPrefix(entry.sketch, bytes) ? entry.count : -1;
}

/**
 * Caches a sketch's count. The cache keeps `sketch`, so the caller must not change it afterwards.
 */
export function cacheCount(keyHash: number, sketch: Uint8Array, count: number): void {
  cache[(keyHash >>> 8) % CACHE_ENTRIES] = { sketch, count };
}
