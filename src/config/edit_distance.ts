// The edit distance between two words.

/**
 * Whether the Levenshtein distance is at most `distanceMax`. Only a band around the diagonal is
 * computed.
 */
export function isNear(a: string, b: string, distanceMax: number): boolean {
  if (Math.abs(a.length - b.length) > distanceMax) return false;
  // Row `i` of the band starts at position `i - distanceMax` of `b`.
  const width = 2 * distanceMax + 1;
  const row: number[] = [];
  for (let at = 0; at < width; at++) row.push(at < distanceMax ? Infinity : at - distanceMax);
  for (let i = 1; i <= a.length; i++) {
    let least = Infinity;
    for (let at = 0; at < width; at++) {
      const j = i + at - distanceMax;
      if (j <= 0 || j > b.length) row[at] = j === 0 ? i : Infinity;
      else {
        const replaced = row[at] + (a[i - 1] === b[j - 1] ? 0 : 1);
        const deleted = at + 1 < width ? row[at + 1] + 1 : Infinity;
        row[at] = Math.min(replaced, deleted, at > 0 ? row[at - 1] + 1 : Infinity);
      }
      least = Math.min(least, row[at]);
    }
    if (least > distanceMax) return false;
  }
  return row[b.length - a.length + distanceMax] <= distanceMax;
}
