// The base of the query and expression parsers. Every method except `until()` skips leading blanks.

/** The longest query or expression. Regular expressions run out of stack on longer texts. */
export const QUERY_CHARACTERS_MAX = 4_000_000;

export abstract class SyntaxCursor {
  protected at = 0;

  constructor(readonly text: string) {}

  /** Throws a syntax error. */
  protected abstract fail(what: string): never;

  protected failHere(): never {
    const near = this.text.slice(this.at, this.at + 20);
    this.fail(`Syntax error at offset ${this.at}${near === "" ? "" : ` near ${near}`}`);
  }

  protected skipSpace(): void {
    for (; this.at < this.text.length; this.at++) {
      // Visible ASCII is by far the most common, and needs no regular expression.
      const code = this.text.charCodeAt(this.at);
      if (code > 32 && code < 128 || !/\s/.test(this.text[this.at])) return;
    }
  }

  /** The next character. Empty at the end. */
  protected next(): string {
    this.skipSpace();
    return this.text[this.at] ?? "";
  }

  protected accept(sign: string): boolean {
    this.skipSpace();
    if (!this.text.startsWith(sign, this.at)) return false;
    this.at += sign.length;
    return true;
  }

  /** Consumes the first of these signs that comes next. Null if none does. */
  protected acceptOneOf(signs: readonly string[]): string | null {
    return signs.find((sign) => this.accept(sign)) ?? null;
  }

  /** Consumes a keyword if it comes next as a whole word, in any case. */
  protected acceptWord(word: string): boolean {
    this.skipSpace();
    const end = this.at + word.length;
    if (this.text.slice(this.at, end).toUpperCase() !== word || /\w/.test(this.text[end] ?? "")) {
      return false;
    }
    this.at = end;
    return true;
  }

  protected expect(sign: string): void {
    if (!this.accept(sign)) this.failHere();
  }

  /** Consumes the match of a sticky pattern. Null if there is none. */
  protected match(pattern: RegExp): string | null {
    this.skipSpace();
    pattern.lastIndex = this.at;
    const found = pattern.exec(this.text)?.[0] ?? null;
    this.at += found?.length ?? 0;
    return found;
  }

  /**
   * Consumes a word up to a character that matches `end`. A backslash escapes the next character.
   */
  protected until(end: RegExp): string {
    let word = "";
    for (; this.at < this.text.length && !end.test(this.text[this.at]); this.at++) {
      if (this.text[this.at] === "\\") this.at++;
      word += this.text[this.at] ?? "";
    }
    return word === "" ? this.failHere() : word;
  }
}

/** Removes the backslashes that escape characters. */
export function unescaped(text: string): string {
  return text.replace(/\\(.)/gs, "$1");
}
