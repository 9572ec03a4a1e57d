// The digest of a long field, by which a write recognizes values that are indexed already: either
// all of the field's values, or those that precede newly appended values.

/**
 * The shortest field that gets a digest. Shorter fields are cheap to index again, and a digest
 * would add too much to their memory.
 */
export const DIGESTED_BYTES_MIN = 256;

/**
 * The word offsets in a digest, and its size. A digest holds a 64-bit hash, and then the numbers of
 * values, characters and words in the field.
 */
export const VALUE_COUNT = 2, CHARACTERS = 3, WORD_COUNT = 4, DIGEST_WORDS = 5;
export type Digest = number[];

export interface ByteRange {
  readonly text: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/**
 * Returns the digest of the values, and `keptCount`. If the values start with those that `old` was
 * computed from, `keptCount` is the number of those, and the new digest takes over the character
 * and word counts of `old`.
 */
export function digestOf(
  values: readonly ByteRange[],
  old: Digest | null,
  seed: number,
): { digest: Digest; keptCount: number } {
  const digest = [seed, ~seed, values.length, 0, 0];
  let keptCount = 0;
  for (let i = 0; i < values.length; i++) {
    absorb(digest, values[i]);
    if (i + 1 !== old?.[VALUE_COUNT] || digest[0] !== old[0] || digest[1] !== old[1]) continue;
    keptCount = i + 1;
    digest[CHARACTERS] = old[CHARACTERS];
    digest[WORD_COUNT] = old[WORD_COUNT];
  }
  return { digest, keptCount };
}

/**
 * Mixes one value into the digest's hash. Each round permutes the state, so a change within four
 * bytes always changes the hash. The two halves feed each other, so other changes collide about
 * once in 2^64.
 */
function absorb(digest: Digest, { text, start, end }: ByteRange): void {
  let a = digest[0] | 0, b = digest[1] | 0;
  // The last round takes the remaining bytes, and one more takes the length.
  for (let at = start; at < end + 4; at += 4) {
    let word = end - start;
    if (at + 4 <= end) {
      word = text[at] | text[at + 1] << 8 | text[at + 2] << 16 | text[at + 3] << 24;
    } else if (at < end) {
      word = 0;
      for (let i = at; i < end; i++) word = word << 8 | text[i];
    }
    a = Math.imul(a ^ word, 0x9e3779b1);
    b = Math.imul(b + (a ^ a >>> 15) | 0, 0x85ebca6b);
    b ^= b >>> 13;
    a = (a << 17 | a >>> 15) + b | 0;
  }
  digest[0] = a;
  digest[1] = b;
}
