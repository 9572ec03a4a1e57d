// Parses the `syntax` of a command definition into the argument tree that COMMAND DOCS reports.
//
//   key                    an argument; its type is `key` if it is so named, otherwise `string`
//   count:integer          with a type: string, integer, double, key, pattern or unix-time
//   source:key#1           with the index of its key specification (the default for keys is 0)
//   NX                     a token; `NX/name` if its name is not the token in lower case
//   EX=seconds:integer     an argument after a token
//   name(a b), name(a | b) a block, and a choice
//   [a]                    optional
//   a...                   repeatable; `{GET=a}...` if the token is repeated too
//   a@6.2.0, a@-6.2.0      introduced, and deprecated, in that version
//
// Tokens and names that contain other characters are written in single quotes.

export interface CommandArgument {
  name: string;
  type: string;
  keySpec?: number;
  token?: string;
  since?: string;
  deprecatedSince?: string;
  isOptional?: boolean;
  isMultiple?: boolean;
  isTokenRepeated?: boolean;
  /** The parts of a `block` or `oneof`. */
  arguments?: CommandArgument[];
}

const TOKEN = /([A-Z][A-Z0-9_-]*)|'([^']+)'(?=\/)/y;
const NAME = /([a-z][a-z0-9_-]*)|'([^']+)'/y;
const TYPE = /:(string|integer|double|key|pattern|unix-time)/y;
const KEY_SPEC = /#(\d)/y;
const SINCE = /@(\d+\.\d+\.\d+)/y;
const DEPRECATED_SINCE = /@-(\d+\.\d+\.\d+)/y;

/** Parses a command's `syntax`. Throws a SyntaxError with the offset if the text is malformed. */
export function parseSyntax(text: string): CommandArgument[] {
  return text === "" ? [] : new SyntaxParser(text).parse();
}

/** Returns the number of words in a call, or their negated minimum if the number varies. */
export function arityOf(name: string, syntax: string): number {
  const { min, isFixed } = sequenceLength(parseSyntax(syntax).map(lengthOf));
  const words = min + (name.includes("|") ? 2 : 1);
  return isFixed ? words : -words;
}

/** A number of words. */
interface Length {
  readonly min: number;
  readonly isFixed: boolean;
}

function lengthOf(argument: CommandArgument): Length {
  if (argument.isOptional) return { min: 0, isFixed: false };
  const parts = argument.arguments?.map(lengthOf) ??
    [{ min: argument.type === "pure-token" ? 0 : 1, isFixed: true }];
  const { min, isFixed } = argument.type === "oneof" ? choiceLength(parts) : sequenceLength(parts);
  return { min: argument.token ? min + 1 : min, isFixed: isFixed && !argument.isMultiple };
}

function sequenceLength(parts: readonly Length[]): Length {
  const min = parts.reduce((sum, part) => sum + part.min, 0);
  return { min, isFixed: parts.every((part) => part.isFixed) };
}

function choiceLength(parts: readonly Length[]): Length {
  const min = Math.min(...parts.map((part) => part.min));
  return { min, isFixed: parts.every((part) => part.isFixed && part.min === min) };
}

class SyntaxParser {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  parse(): CommandArgument[] {
    const all = [this.#argument()];
    while (this.#skip(" ")) all.push(this.#argument());
    if (this.#at < this.#text.length) this.#fail("a space");
    return all;
  }

  #argument(): CommandArgument {
    const isOptional = this.#skip("["), isTokenRepeated = this.#skip("{");
    const argument = this.#body();
    if (isTokenRepeated) {
      this.#expect("}");
      argument.isTokenRepeated = true;
    }
    if (this.#skip("...")) argument.isMultiple = true;
    if (isOptional) {
      this.#expect("]");
      argument.isOptional = true;
    }
    const since = this.#match(SINCE), deprecatedSince = this.#match(DEPRECATED_SINCE);
    if (since !== null) argument.since = since;
    if (deprecatedSince !== null) argument.deprecatedSince = deprecatedSince;
    return argument;
  }

  #body(): CommandArgument {
    const token = this.#match(TOKEN);
    if (token !== null && !this.#skip("=")) {
      const name = this.#skip("/") ? this.#name() : token.toLowerCase();
      return { name, type: "pure-token", token };
    }
    const name = this.#name();
    const argument = this.#skip("(") ? this.#group(name) : this.#value(name);
    if (token !== null) argument.token = token;
    return argument;
  }

  #value(name: string): CommandArgument {
    const type = this.#match(TYPE) ?? (name === "key" ? "key" : "string");
    const keySpec = this.#match(KEY_SPEC) ?? (type === "key" ? "0" : null);
    return keySpec === null ? { name, type } : { name, type, keySpec: Number(keySpec) };
  }

  #group(name: string): CommandArgument {
    const parts = [this.#argument()];
    const separator = this.#text.startsWith(" | ", this.#at) ? " | " : " ";
    while (this.#skip(separator)) parts.push(this.#argument());
    this.#expect(")");
    return { name, type: separator === " " ? "block" : "oneof", arguments: parts };
  }

  #name(): string {
    return this.#match(NAME) ?? this.#fail("a name");
  }

  #match(pattern: RegExp): string | null {
    pattern.lastIndex = this.#at;
    const match = pattern.exec(this.#text);
    if (match === null) return null;
    this.#at = pattern.lastIndex;
    return match[1] ?? match[2];
  }

  #skip(text: string): boolean {
    if (!this.#text.startsWith(text, this.#at)) return false;
    this.#at += text.length;
    return true;
  }

  #expect(text: string): void {
    if (!this.#skip(text)) this.#fail(`"${text}"`);
  }

  #fail(expected: string): never {
    throw new SyntaxError(
      `Cannot parse command syntax: expected ${expected} at offset ${this.#at} of "${this.#text}"`,
    );
  }
}
