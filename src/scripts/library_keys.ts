// The `keys` parameter of a library's functions, rewritten so that the analysis of scripts applies.
//
// A first parameter named `keys` or `KEYS` holds the declared keys if only the server can call its
// function, and no nested function can keep it for a later call.
import type { LuaToken } from "./lua_tokens.ts";

const KEYS_NAME = /^(?:keys|KEYS)$/;
/** The tokens before a callback in both forms of `register_function`, as `spelling()` gives them. */
const BEFORE_CALLBACK =
  /(?<![.:] )\b(?:redis|server) \. register_function (?:\( " ,|(?:\( )?\{(?: \w+ = (?:"|\{[ ",]*\}) ,)* callback =)$/;
/** The number of tokens before a callback that are examined. */
const CONTEXT_TOKENS = 40;

/**
 * Returns the tokens with each use of such a parameter renamed to KEYS, and its declaration to `_`.
 * Returns null if a parameter of that name may hold anything else.
 *
 * The functions are moved to the end, because the analysis takes anything within brackets for an
 * expression.
 */
export function withGlobalKeys(tokens: readonly LuaToken[]): LuaToken[] | null {
  const words = tokens.map(spelling), outside: LuaToken[] = [], functions: LuaToken[] = [];
  for (let i = 0, depth = 0, declaration = -1, to = outside; i < words.length; i++) {
    if (words[i] === "do" || words[i] === "if") depth++;
    else if (words[i] === "end") depth--;
    else if (words[i] === "function") {
      declaration = words.indexOf("(", i) + 1;
      if (depth++ > 0) return null;
      if (KEYS_NAME.test(words[declaration]) && !isOnlyCallback(words, i)) return null;
      outside.push({ kind: "name", text: "nil" });
      to = functions;
    }
    if (!KEYS_NAME.test(words[i])) to.push(tokens[i]);
    else to.push({ kind: "name", text: i === declaration ? "_" : "KEYS" });
    if (depth === 0) to = outside;
  }
  return outside.concat(functions);
}

function spelling({ kind, text }: LuaToken): string {
  return kind === "string" ? '"' : text;
}

/** Whether the function that starts at `at` is passed to `register_function`, and nowhere else. */
function isOnlyCallback(words: readonly string[], at: number): boolean {
  const name = words[at + 1];
  if (name === "(") return isRegistered(words, at);
  return words[at - 1] === "local" &&
    words.every((word, i) =>
      word !== name || i === at + 1 || (isRegistered(words, i) && /^[,)}]$/.test(words[i + 1]))
    );
}

function isRegistered(words: readonly string[], at: number): boolean {
  const start = Math.max(0, at - CONTEXT_TOKENS);
  // The context may have been cut off after a dot.
  return BEFORE_CALLBACK.test((start > 0 ? ". " : "") + words.slice(start, at).join(" "));
}
