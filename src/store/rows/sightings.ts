// Approximate counts of the keys that have had a list of names. They keep names that are data, such
// as item IDs, out of the schema table.
//
// An entry is: the list's tag (14 bits) | the last key's tag (10) | count (8). Threads update entries
// without a lock, since a lost update only delays a schema.

const WAYS = 4;
export const SIGHTINGS_MAX = 0xff;
const KEY_MASK = 0x3ff00;
const LIST_MASK = ~(KEY_MASK | SIGHTINGS_MAX);

/** Counts a key, unless it was the list's last. Returns the count. The table's size is a power of two. */
export function countSighting(table: Int32Array, listHash: number, keyHash: number): number {
  const first = listHash * WAYS & table.length - 1;
  const tags = tagOf(listHash) | keyHash & KEY_MASK;
  let victim = first + (keyHash >>> 20) % WAYS;
  for (let at = first; at < first + WAYS; at++) {
    const entry = table[at];
    if (entry === 0) victim = at;
    else if (((entry ^ tags) & LIST_MASK) === 0) {
      const isOtherKey = ((entry ^ tags) & KEY_MASK) !== 0;
      const count = Math.min(SIGHTINGS_MAX, (entry & SIGHTINGS_MAX) + (isOtherKey ? 1 : 0));
      table[at] = tags | count;
      return count;
    }
  }
  // A frequent list outlasts a few collisions with unique ones.
  const halved = (table[victim] & SIGHTINGS_MAX) >> 1;
  table[victim] = halved === 0 ? tags | 1 : table[victim] & ~SIGHTINGS_MAX | halved;
  return 1;
}

export function forgetSighting(table: Int32Array, listHash: number): void {
  const first = listHash * WAYS & table.length - 1;
  for (let at = first; at < first + WAYS; at++) {
    if ((table[at] & LIST_MASK) === tagOf(listHash)) table[at] = 0;
  }
}

function tagOf(listHash: number): number {
  return Math.imul(listHash, 0x85ebca6b) & LIST_MASK;
}
