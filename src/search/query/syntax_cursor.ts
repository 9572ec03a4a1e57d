// The base of the query and expression parsers. Every method except `until()` skips leading blanks.

export abstract class SyntaxCursor {
  protected at = 0;

  constructor(readonly text: string) {}

  /** Throws what is wrong with the text. */
  protected abstract fail(what: string): never;

  protected failHere(): never {
    const near = this.text.slice(this.at, this.at + 20);
    this.fail(`Syntax error at offset ${this.at}${near === "" ? "" : ` near ${near}`}`);
  }

  protected space(): void {
    while (/\s/.test(this.text[this.at] ?? "")) this.at++;
  }

  /** The next character; none at the end. */
  protected next(): string {
    this.space();
    return this.text[this.at] ?? "";
  }

  protected takes(sign: string): boolean {
    this.space();
    if (!this.text.startsWith(sign, this.at)) return false;
    this.at += sign.length;
    return true;
  }

  /** The first of these signs that comes next; null: none does. */
  protected takesOneOf(signs: readonly string[]): string | null {
    return signs.find((sign) => this.takes(sign)) ?? null;
  }

  /** In any case, and not as the beginning of a longer word. */
  protected takesWord(word: string): boolean {
    this.space();
    const end = this.at + word.length;
    if (this.text.slice(this.at, end).toUpperCase() !== word || /\w/.test(this.text[end] ?? "")) {
      return false;
    }
    this.at = end;
    return true;
  }

  protected demand(sign: string): void {
    if (!this.takes(sign)) this.failHere();
  }

  /** What matches a sticky pattern next; null: nothing does. */
  protected match(pattern: RegExp): string | null {
    this.space();
    pattern.lastIndex = this.at;
    const found = pattern.exec(this.text)?.[0] ?? null;
    this.at += found?.length ?? 0;
    return found;
  }

  /** A word up to such a character; a backslash takes the next character as it is. */
  protected until(end: RegExp): string {
    let word = "";
    for (; this.at < this.text.length && !end.test(this.text[this.at]); this.at++) {
      if (this.text[this.at] === "\\") this.at++;
      word += this.text[this.at] ?? "";
    }
    return word === "" ? this.failHere() : word;
  }
}

/** A backslash takes the next character as it is. */
export function unescaped(text: string): string {
  return text.replace(/\\(.)/gs, "$1");
}
