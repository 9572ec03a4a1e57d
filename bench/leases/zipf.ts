// Random ranks by Zipf's law.

/** Draws from 0 to `count - 1`. The first rank is twice as frequent as the second. */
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
