// Tests for words that resemble a pattern.
import { distance } from "fastest-levenshtein";

/** `?` matches one character and `*` any number. A backslash makes the next character literal. */
export function wildcardOf(pattern: string): { prefix: string; test(word: string): boolean } {
  const ONE = 0, ANY = 1;
  const parts = (pattern.match(/\\?[^]/gu) ?? [])
    .map((part) => part === "?" ? ONE : part === "*" ? ANY : part.replace(/^\\(?=[^])/, ""));
  const literalCount = parts.findIndex((part) => typeof part === "number");
  return {
    prefix: parts.slice(0, literalCount < 0 ? undefined : literalCount).join(""),
    test(word) {
      const chars = [...word];
      let part = 0;
      // Only the last `*` is ever retried.
      for (let at = 0, starPart = -1, starAt = 0; at < chars.length;) {
        if (parts[part] === ANY) [starPart, starAt] = [part++, at];
        else if (parts[part] === ONE || parts[part] === chars[at]) part++, at++;
        else if (starPart < 0) return false;
        else [part, at] = [starPart + 1, ++starAt];
      }
      return parts.slice(part).every((each) => each === ANY);
    },
  };
}

/** The time for a distance grows with the square of a word's length. */
const FUZZY_CHARACTERS_MAX: number = 1024;

/** Returns whether a term is at most `editsMax` edits from `word`. A very long word must be equal. */
export function isNear(term: string, word: string, editsMax: number): boolean {
  if (word.length > FUZZY_CHARACTERS_MAX) return term === word;
  return Math.abs(term.length - word.length) <= editsMax && distance(term, word) <= editsMax;
}
