// Counts where a run of letters, or of words, is in a longer one, in time that grows with both lengths and not with their product:
// texts may have megabytes of the same letter. By Knuth, Morris and Pratt (1977).

/** Also where it overlaps itself; `part` has one item at least. */
export function countOccurrences(all: ArrayLike<string>, part: ArrayLike<string>): number {
  if (part.length > all.length) return 0;
  // For each beginning of `part`: how much of it, but not all, is its end as well.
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
