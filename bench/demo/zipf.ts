// Random ranks by Zipf's law.

/** Returns a generator of ranks from 0 to `count - 1`. Rank 0 is twice as frequent as rank 1. */
export function createZipf(count: number): () => number {
  const sums = new Float64Array(count);
  for (let i = 0, sum = 0; i < count; i++) sums[i] = sum += 1 / (i + 1);
  return () => {
    const at = Math.random() * sums[count - 1];
    let low = 0, high = count - 1;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (sums[middle] < at) low = middle + 1;
      else high = middle;
    }
    return low;
  };
}
