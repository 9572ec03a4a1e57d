// Static analysis of a script. It decides whether all keys that the script can access come from
// KEYS, so that it needs no other shards, and whether it can write to tables that scripts share.
//
// The analysis is conservative: when in doubt, it assumes the worst. It recognizes the few idioms
// in which typical lock and rate limiter scripts are written.
import { withGlobalKeys } from "./library_keys.ts";
import { type LuaToken, luaTokens } from "./lua_tokens.ts";

/** The positions of a command's keys, as in COMMAND INFO. */
export interface KeyRange {
  readonly firstKey: number;
  readonly lastKey: number;
  readonly keyStep: number;
}

export interface ScriptAnalysis {
  readonly usesOnlyDeclaredKeys: boolean;
  /** Whether the script leaves KEYS and ARGV unmodified. */
  readonly keepsArguments: boolean;
  readonly mayWriteSharedTables: boolean;
  readonly mentionsSwapdb: boolean;
}

/** Tables that all scripts share. */
const SHARED_TABLE_NAME =
  /^(?:_G|redis|server|os|string|table|math|coroutine|cjson|cmsgpack|struct|bit|getmetatable|load|loadstring)$/;
/** Names through which a script could alias `redis` or KEYS, or reach keys of another database. */
const ALIASING_NAME = /^(?:_G|getmetatable|load|loadstring|rawget|rawset|coroutine)$/;
const ARGUMENTS = /^(?:KEYS|ARGV)$/;
/** Functions that read all of KEYS without modifying it. `pairs` and `ipairs` also return it. */
const READS_KEYS = /^(?:ipairs|unpack|pairs)$/;
const OPENING = /^[([{]$/;
const CLOSING = /^[)\]}]$/;
/** Tokens that precede an expression, never the target of an assignment. */
const BEFORE_VALUE =
  /^(?:[-+*/%^#<>=(\[{]|==|~=|<=|>=|\.\.|return|and|or|not|if|elseif|while|until|in)$/;

/** Keywords that cannot end an expression. */
const KEYWORD =
  /^(?:and|break|do|else|elseif|end|for|function|if|in|local|not|or|repeat|return|then|until|while)$/;

/** Longer scripts are not analysed, and get the worst-case result. */
const TEXT_CHARACTERS_MAX = 65_536;
const WORST_CASE: Omit<ScriptAnalysis, "mentionsSwapdb"> = {
  usesOnlyDeclaredKeys: false,
  keepsArguments: false,
  mayWriteSharedTables: true,
};

/**
 * Analyses a script or a function library. `rangeOf` returns the key positions of a lower-case
 * command name, or null if the command may access other keys or needs all shards.
 */
export function analyzeScript(
  text: string,
  rangeOf: (command: string) => KeyRange | null,
  isLibrary = false,
): ScriptAnalysis {
  const tokens = text.length > TEXT_CHARACTERS_MAX ? null : luaTokens(text);
  const mentionsSwapdb = /swapdb/i.test(text);
  if (tokens === null) return { ...WORST_CASE, mentionsSwapdb };
  const keyTokens = isLibrary ? withGlobalKeys(tokens) : tokens;
  const reader = keyTokens && new KeyReader(keyTokens, rangeOf);
  return {
    usesOnlyDeclaredKeys: reader !== null && reader.usesOnlyDeclaredKeys(),
    keepsArguments: !isLibrary && reader!.keepsArguments(),
    mayWriteSharedTables: mayWriteSharedTables(tokens),
    mentionsSwapdb,
  };
}

/** Whether a shared table is used as a value, instead of only for a field access. */
function mayWriteSharedTables(tokens: readonly LuaToken[]): boolean {
  return tokens.some((token, i) =>
    token.kind === "name" && SHARED_TABLE_NAME.test(token.text) && !isField(tokens, i) &&
    tokens[i + 1]?.text !== "."
  );
}

function isField(tokens: readonly LuaToken[], i: number): boolean {
  const before = tokens[i - 1];
  return before?.kind === "symbol" && (before.text === "." || before.text === ":");
}

class KeyReader {
  readonly #tokens: readonly LuaToken[];
  readonly #rangeOf: (command: string) => KeyRange | null;
  /** Whether the script may have redefined `ipairs`, `pairs` or `unpack`. */
  readonly #mayRedefineReaders: boolean;
  /** The bracket depth at each token. */
  readonly #depths: Int32Array;
  /** The local variables that only ever hold elements of KEYS. */
  readonly #keyNames = new Set<string>();
  /** The indexes of the tokens that declare those variables. */
  readonly #bindings = new Set<number>();

  constructor(tokens: readonly LuaToken[], rangeOf: (command: string) => KeyRange | null) {
    this.#tokens = tokens;
    this.#rangeOf = rangeOf;
    this.#mayRedefineReaders = tokens.some(({ text }, i) =>
      READS_KEYS.test(text) && !isField(tokens, i) &&
      (tokens[i + 1]?.text !== "(" || tokens[i - 1]?.text === "function")
    );
    this.#depths = new Int32Array(tokens.length);
    let depth = 0;
    tokens.forEach(({ kind, text }, i) => {
      if (kind === "symbol" && CLOSING.test(text)) depth--;
      this.#depths[i] = depth;
      if (kind === "symbol" && OPENING.test(text)) depth++;
    });
  }

  usesOnlyDeclaredKeys(): boolean {
    const tokens = this.#tokens;
    this.#findKeyNames();
    return tokens.every(({ kind, text }, i) => {
      if (kind !== "name" || isField(tokens, i)) return true;
      if (ALIASING_NAME.test(text)) return false;
      if (text === "KEYS") return this.#isRead(i);
      if (text !== "redis" && text !== "server") return true;
      if (!this.#is(i + 1, ".")) return false;
      const name = tokens[i + 2]?.text;
      return name !== "call" && name !== "pcall" || this.#isCallDeclared(i + 3);
    });
  }

  keepsArguments(): boolean {
    return this.#tokens.every(({ kind, text }, i) => {
      if (kind !== "name" || isField(this.#tokens, i)) return true;
      return ARGUMENTS.test(text) ? this.#isRead(i) : !ALIASING_NAME.test(text);
    });
  }

  // ---- KEYS ----

  /** Whether KEYS or ARGV at `i` is only read. */
  #isRead(i: number): boolean {
    const before = this.#tokens[i - 1]?.text ?? "";
    if (before === "#") return true;
    if (this.#is(i + 1, ")")) {
      const reader = this.#tokens[i - 2]?.text ?? "";
      if (before !== "(" || !READS_KEYS.test(reader) || this.#mayRedefineReaders) return false;
      return reader === "unpack" || (this.#isWord(i - 3, "in") && this.#isWord(i + 2, "do"));
    }
    const end = this.#elementEnd(i);
    if (end < 0 || this.#is(end, "=")) return false;
    return BEFORE_VALUE.test(before) || (before === "," && this.#isInValues(i));
  }

  /** Returns the index after `KEYS[...]` at `i`, or −1 if something else is there. */
  #keyEnd(i: number): number {
    return this.#tokens[i]?.text === "KEYS" ? this.#elementEnd(i) : -1;
  }

  /** Returns the index after `name[...]` at `i`, or −1. */
  #elementEnd(i: number): number {
    return this.#is(i + 1, "[") ? this.#closingIndex(i + 1) + 1 : -1;
  }

  /** Whether the token at `i` is in an expression list, not among the targets of an assignment. */
  #isInValues(i: number): boolean {
    if (this.#depths[i] > 0) return true;
    for (let at = i - 1; at >= 0; at--) {
      const { kind, text } = this.#tokens[at];
      if (this.#depths[at] > 0) continue;
      if (this.#isStatementStart(at + 1)) return false;
      if (kind === "symbol" && text === "=") return true;
      if (kind === "name" && /^(?:local|do|then|else|end|return|for)$/.test(text)) {
        return text === "return";
      }
    }
    return false;
  }

  /**
   * Whether a statement starts at `i`. Lua needs no separator, so a name that follows an expression
   * starts a statement.
   */
  #isStatementStart(i: number): boolean {
    const { kind, text } = this.#tokens[i], before = this.#tokens[i - 1];
    if (kind !== "name" || /^(?:and|or)$/.test(text)) return false;
    if (before.kind === "symbol") return CLOSING.test(before.text);
    return before.kind !== "name" || !KEYWORD.test(before.text);
  }

  // ---- local variables ----

  /**
   * Finds the variables of `local a, b = KEYS[1], KEYS[2]` and `for _, key in ipairs(KEYS) do` that
   * are never reassigned.
   */
  #findKeyNames(): void {
    const tokens = this.#tokens;
    tokens.forEach(({ kind, text }, i) => {
      if (kind !== "name") return;
      if (text === "local") this.#readLocal(i + 1);
      else if (text === "for") this.#readFor(i + 1);
    });
    tokens.forEach(({ kind, text }, i) => {
      if (kind !== "name" || !this.#keyNames.has(text) || this.#bindings.has(i)) return;
      if (isField(tokens, i)) return;
      const before = tokens[i - 1]?.text ?? "",
        isValue = BEFORE_VALUE.test(before) ||
          (before === "," && this.#isInValues(i));
      // A function parameter also follows `(`, so it looks like a value, but it shadows the
      // variable.
      if (!isValue || this.#is(i + 1, "=") || this.#isParameter(i)) this.#keyNames.delete(text);
    });
  }

  #readLocal(from: number): void {
    const names: number[] = [];
    let at = from;
    for (;; at += 2) {
      if (this.#tokens[at]?.kind !== "name") return;
      names.push(at);
      if (!this.#is(at + 1, ",")) break;
    }
    if (!this.#is(at + 1, "=")) return;
    at += 2;
    for (let i = 0; i < names.length; i++) {
      const end = this.#keyEnd(at);
      if (end < 0 || (i + 1 < names.length && !this.#is(end, ","))) return;
      // The expression must end here: `KEYS[1] .. "x"` is not a declared key.
      if (i + 1 === names.length && !this.#isStatementEnd(end)) return;
      at = end + 1;
    }
    for (const name of names) this.#bind(name);
  }

  #readFor(from: number): void {
    const tokens = this.#tokens, words = tokens.slice(from, from + 8).map(({ text }) => text);
    const [, comma, , ...rest] = words;
    if (comma !== "," || rest.join(" ") !== "in ipairs ( KEYS )") return;
    this.#bind(from + 2);
  }

  #bind(i: number): void {
    this.#keyNames.add(this.#tokens[i].text);
    this.#bindings.add(i);
  }

  /** Whether the expression before `i` is complete, because a statement starts or the text ends. */
  #isStatementEnd(i: number): boolean {
    const token = this.#tokens[i];
    return token === undefined || token.text === ";" ||
      (token.kind === "name" && !/^(?:and|or)$/.test(token.text));
  }

  #isParameter(i: number): boolean {
    let at = i - 1;
    while (at >= 0 && (this.#tokens[at].kind === "name" || this.#is(at, ","))) {
      if (this.#tokens[at].text === "function") return false;
      at--;
    }
    if (!this.#is(at, "(")) return false;
    // Look back for `function (`, `function name (` or `function a.b:c (`.
    for (at--; at >= 0; at--) {
      const { kind, text } = this.#tokens[at];
      if (text === "function") return true;
      if (kind !== "name" && text !== "." && text !== ":") return false;
      if (kind === "name" && this.#tokens[at - 1]?.kind === "name") {
        return this.#tokens[at - 1].text === "function";
      }
    }
    return false;
  }

  // ---- calls ----

  /** Whether all keys of the call whose `(` is at `open` are elements of KEYS. */
  #isCallDeclared(open: number): boolean {
    if (!this.#is(open, "(")) return false;
    const args = this.#arguments(open), [first] = args;
    if (first === undefined || first.end !== first.start + 1) return false;
    const name = this.#tokens[first.start];
    if (name.kind !== "string") return false;
    const range = this.#rangeOf(name.text.toLowerCase());
    if (range === null) return false;
    const { firstKey, lastKey, keyStep } = range;
    if (firstKey === 0) return true;
    const isOpen = lastKey < 0, last = isOpen ? args.length + lastKey : lastKey;
    for (let i = firstKey; i <= Math.min(last, args.length - 1); i += keyStep) {
      const arg = args[i], isLast = i === args.length - 1;
      if (isOpen && isLast && keyStep === 1 && this.#isAllKeys(arg.start, arg.end)) return true;
      if (!this.#isKey(arg.start, arg.end)) return false;
    }
    // A last argument that expands to several values could add more keys.
    const end = args[args.length - 1];
    return !isOpen || this.#isSingleValue(end.start, end.end);
  }

  #isKey(start: number, end: number): boolean {
    if (this.#keyEnd(start) === end) return true;
    return end === start + 1 && this.#tokens[start].kind === "name" &&
      this.#keyNames.has(this.#tokens[start].text);
  }

  /** Whether the tokens `[start, end)` are `unpack(KEYS)`. */
  #isAllKeys(start: number, end: number): boolean {
    const words = this.#tokens.slice(start, end).map(({ text }) => text);
    return words.join(" ") === "unpack ( KEYS )";
  }

  /** Whether the expression yields exactly one value: a name, a literal or a table element. */
  #isSingleValue(start: number, end: number): boolean {
    const { kind, text } = this.#tokens[start];
    if (end === start + 1) return text !== "...";
    return kind === "name" && this.#is(start + 1, "[") && this.#closingIndex(start + 1) + 1 === end;
  }

  #arguments(open: number): { start: number; end: number }[] {
    const close = this.#closingIndex(open), found: { start: number; end: number }[] = [];
    let start = open + 1;
    for (let at = start; at <= close; at++) {
      const isEnd = at === close ||
        (this.#is(at, ",") && this.#depths[at] === this.#depths[open] + 1);
      if (!isEnd) continue;
      if (at > start) found.push({ start, end: at });
      start = at + 1;
    }
    return found;
  }

  /** Returns the index of the bracket that closes the one at `open`. */
  #closingIndex(open: number): number {
    let at = open + 1;
    while (at < this.#tokens.length && this.#depths[at] > this.#depths[open]) at++;
    return at;
  }

  #is(i: number, symbol: string): boolean {
    const token = this.#tokens[i];
    return token?.kind === "symbol" && token.text === symbol;
  }

  #isWord(i: number, word: string): boolean {
    const token = this.#tokens[i];
    return token?.kind === "name" && token.text === word;
  }
}
