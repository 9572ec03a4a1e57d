// A word-at-a-time (SWAR) test for text that needs no escaping in JSON.

/** Byte values repeated in all four bytes of a word. */
const HIGH_BITS = 0x80808080 | 0;
const ONES = 0x01010101;
const SPACES = ONES * 0x20;
const QUOTES = ONES * 0x22;
const BACKSLASHES = ONES * 0x5c;
/** Padding that needs no escaping. */
const LETTERS = ONES * 0x61;

/**
 * Returns bits that flag non-ASCII bytes and bytes that JSON escapes. OR the results for all words
 * of a text, and pass them to `isPlain()`. Uses `(x - ones) & ~x` from Hacker's Delight, 6-1.
 */
export function specialBits(word: number): number {
  const quote = word ^ QUOTES, backslash = word ^ BACKSLASHES;
  return word | (word - SPACES) & ~word | (quote - ONES) & ~quote |
    (backslash - ONES) & ~backslash;
}

/**
 * Like `specialBits()` for a text's last word, of which only the low `count` bytes (1 to 3) are
 * valid.
 */
export function lastSpecialBits(word: number, count: number): number {
  const paddingMask = -1 << (count << 3);
  return specialBits((word & ~paddingMask) | (LETTERS & paddingMask));
}

export function isPlain(bits: number): boolean {
  return (bits & HIGH_BITS) === 0;
}
