// Prefix sums, for counting sorts.

/** Adds to each count all that precede it. */
export function accumulate(counts: Int32Array): void {
  for (let i: number = 1; i < counts.length; i++) counts[i] += counts[i - 1];
}
