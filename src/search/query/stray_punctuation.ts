// The punctuation between the filters of a query that has no meaning, and that RediSearch skips.
//
// Signs such as `!` and `.` are not listed, because they are read as words, from which the tokenizer
// removes them.
import type { IndexDefinition } from "../definition.ts";
import type { QueryOptions } from "./query.ts";

export const QUOTED = /"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'/sy;
/** An apostrophe after any other character belongs to a word. */
const BEFORE_QUOTE = /[\s(|:~-]/;
const NAME_START = /[\w\\\x80-\uffff]/;

export class StrayPunctuation {
  /** The first two characters of each `@field` and `$parameter`. */
  #nameStarts: ReadonlySet<string> | null = null;

  constructor(
    readonly text: string,
    readonly definition: IndexDefinition,
    readonly options: QueryOptions,
  ) {}

  /** Whether the character at this offset is to be skipped. */
  isAt(at: number): boolean {
    const { text } = this;
    switch (text[at]) {
      case ",":
      case "<":
      case ">":
        return true;
      case "=":
        return text[at + 1] !== ">";
      case "\\":
        return at === text.length - 1;
      case "'":
        QUOTED.lastIndex = at;
        return BEFORE_QUOTE.test(text[at - 1] ?? " ") && !QUOTED.test(text);
      case "@":
      case "$":
        return !this.#startsName(at);
      default:
        return false;
    }
  }

  /** Unlike in RediSearch, a name may start with unescaped punctuation, as in `@$.title`. */
  #startsName(at: number): boolean {
    const { text } = this;
    if (NAME_START.test(text[at + 1] ?? "") || text.startsWith("@$.", at)) return true;
    this.#nameStarts ??= new Set([
      ...this.definition.fields.map(({ alias }) => `@${alias[0]}`),
      ...this.options.parameters.keys().map((name) => `$${name[0]}`),
    ]);
    return this.#nameStarts.has(text.slice(at, at + 2));
  }
}
