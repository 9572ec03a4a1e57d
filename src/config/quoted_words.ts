// Quoting and escapes as in Redis's config file.

const ESCAPES: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", b: "\b", a: "\x07" };
const DOUBLE_QUOTED = String.raw`"(?:[^"\\]|\\.)*"`;
const SINGLE_QUOTED = String.raw`'(?:\\'|[^'])*'`;
const WORD = new RegExp(`\\s*(?=\\S)([^\\s"']*)(${DOUBLE_QUOTED}|${SINGLE_QUOTED})?(?=\\s|$)`, "y");

/** A quoted value at the start of a text, followed by nothing but a comment. */
export const QUOTED_VALUE: RegExp = new RegExp(`^(${DOUBLE_QUOTED}|${SINGLE_QUOTED})(?:\\s+#.*)?$`);

/** Returns the text within the quotes, unescaped, or null if `\x` escapes yield invalid UTF-8. */
export function unquote(quoted: string): string | null {
  const inner = quoted.slice(1, -1);
  if (quoted[0] === "'") return inner.replaceAll("\\'", "'");
  try {
    return inner.replace(
      /((?:\\x[\da-fA-F]{2})+)|\\(.)/g,
      (_, bytes?: string, letter?: string) =>
        bytes === undefined
          ? ESCAPES[letter!] ?? letter!
          : decodeURIComponent(bytes.replaceAll("\\x", "%")),
    );
  } catch {
    return null;
  }
}

/**
 * Whether every backslash starts an escape that Redis would write in a path: `\\`, `\"` or a
 * non-ASCII `\xNN`. Any other backslash indicates a Windows path.
 */
export function hasOnlyPathEscapes(quoted: string): boolean {
  return /^(?:[^\\]|\\[\\"]|\\x[89a-f][\da-f])*$/.test(quoted);
}

/** Splits a line into words. Returns null if a quote is unbalanced. */
export function splitWords(line: string): string[] | null {
  const words: string[] = [], text = line.trim();
  for (WORD.lastIndex = 0; WORD.lastIndex < text.length;) {
    const match = WORD.exec(text), quoted = match?.[2] === undefined ? "" : unquote(match[2]);
    if (match === null || quoted === null) return null;
    words.push(match[1] + quoted);
  }
  return words;
}

/** Quotes a word if `splitWords()` would not return it unchanged. */
export function quoteWord(word: string): string {
  return /["']/.test(word) ? `"${word.replace(/["\\]/g, "\\$&")}"` : word;
}
