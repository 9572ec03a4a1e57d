// A lower bound of the size of a new hash or set, whose arguments may repeat names.
//
// A collection that is allocated at its final size needs no splits, which take half of the time of
// filling it. Counting the repeated names too could give it the wrong form, and waste memory.
import { pooledWords } from "../bytes/pooled_arrays.ts";
import { isOutsideName } from "../store/store.ts";
import type { KeyAccess } from "./key_access.ts";

/** Up to this many names, a hash keeps its order, and a set may be an array of integers. */
const FEW_NAMES_MAX = 512;

export interface LeastSize {
  readonly names: number;
  readonly words: number;
}

/**
 * Adds up the distinct names among `count` arguments, which are every `step`th one from `from` on.
 * `wordsOf()` returns the size for one argument index. Returns null if there are few distinct names.
 */
export function leastSizeOf(
  c: KeyAccess,
  from: number,
  count: number,
  step: number,
  wordsOf: (index: number) => number,
): LeastSize | null {
  if (count <= FEW_NAMES_MAX) return null;
  // A bitmap of the hashes, with at least 16 bits per name. Collisions hide up to 3 % of the names.
  const seen = pooledWords(1 << 31 - Math.clz32(count)), mask = seen.length - 1;
  let names = 0, words = 0;
  for (let index = from; index < from + count * step; index += step) {
    // A split does not hash such a long name again, so neither should this.
    if (isOutsideName(c.argLength(index))) continue;
    const hash = c.store.hash(c.batch.view, c.argStart(index), c.argEnd(index), 0);
    const at = hash >>> 5 & mask, bit = 1 << (hash & 31);
    if ((seen[at] & bit) !== 0) continue;
    seen[at] |= bit;
    names++;
    words += wordsOf(index);
  }
  return names > FEW_NAMES_MAX ? { names, words } : null;
}
