// Tests for words that resemble a pattern.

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
