// Substring counting with the Knuth-Morris-Pratt algorithm (1977). It takes linear time even on
// megabytes of one repeated character.

/** Counts the occurrences of `part`, including overlapping ones. `part` must not be empty. */
export function countOccurrences(all: ArrayLike<string>, part: ArrayLike<string>): number {
  if (part.length > all.length) return 0;
  // The failure function: for each prefix of `part`, the longest proper prefix that is also its
  // suffix.
  const failure = new Int32Array(part.length);
  const next = (matched: number, item: string) => {
    while (matched > 0 && part[matched] !== item) matched = failure[matched - 1];
    return part[matched] === item ? matched + 1 : 0;
  };
  for (let i = 1; i < part.length; i++) failure[i] = next(failure[i - 1], part[i]);
  let count = 0;
  for (let i = 0, matched = 0; i < all.length; i++) {
    matched = next(matched, all[i]);
    if (matched < part.length) continue;
    count++;
    matched = failure[matched - 1];
  }
  return count;
}
