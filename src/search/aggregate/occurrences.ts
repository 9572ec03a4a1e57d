// Substring counting with the Knuth-Morris-Pratt algorithm (1977). It takes linear time even on
// megabytes of one repeated character.

/** Counts overlapping occurrences too. `part` must not be empty. */
export function countOccurrences(all: ArrayLike<string>, part: ArrayLike<string>): number {
  if (part.length > all.length) return 0;
  // The failure function: for each prefix of `part`, the longest proper prefix that is also its
  // suffix.
  const again = new Int32Array(part.length);
  const next = (same: number, item: string) => {
    while (same > 0 && part[same] !== item) same = again[same - 1];
    return part[same] === item ? same + 1 : 0;
  };
  for (let i = 1; i < part.length; i++) again[i] = next(again[i - 1], part[i]);
  let count = 0;
  for (let i = 0, same = 0; i < all.length; i++) {
    same = next(same, all[i]);
    if (same < part.length) continue;
    count++;
    same = again[same - 1];
  }
  return count;
}
