// A per-worker cache of recent PFCOUNT results. Redis caches the count in the value, but in mayfly
// a read must not write. Comparing a sketch with a cached copy is many times faster than computing
// its count.

/** The number of cache entries, which together hold at most 1 MiB of sketches. */
const CELLS = 64;
const cells = new Array<{ readonly sketch: Uint8Array; readonly count: number } | undefined>(CELLS);

/** Returns the cached count for exactly this sketch, or −1. `keyHash` selects the cache entry. */
export function recallCount(keyHash: number, sketch: Uint8Array): number {
  const cell = cells[(keyHash >>> 8) % CELLS];
  return cell !== undefined && isEqual(cell.sketch, sketch) ? cell.count : -1;
}

function isEqual(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  const first = new DataView(a.buffer, a.byteOffset), second = new DataView(b.buffer, b.byteOffset);
  let at = 0;
  while (at + 4 <= a.length && first.getInt32(at, true) === second.getInt32(at, true)) at += 4;
  while (at < a.length && a[at] === b[at]) at++;
  return at === a.length;
}

/**
 * Caches a sketch's count. The cache keeps `sketch`, so the caller must not change it afterwards.
 */
export function rememberCount(keyHash: number, sketch: Uint8Array, count: number): void {
  cells[(keyHash >>> 8) % CELLS] = { sketch, count };
}
