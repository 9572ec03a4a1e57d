// A Lua tokenizer, for the static analysis of scripts.

/**
 * Reserved words have the kind `name`. A string's text is its content, with escapes left as they
 * are.
 */
export interface LuaToken {
  readonly kind: "name" | "string" | "number" | "symbol";
  readonly text: string;
}

const PATTERN = new RegExp(
  [
    String.raw`\s+`,
    String.raw`--\[(=*)\[[^]*?\]\1\]`,
    String.raw`--[^\n]*`,
    String.raw`\[(=*)\[([^]*?)\]\2\]`,
    String.raw`"((?:[^"\\\n]|\\[^])*)"`,
    String.raw`'((?:[^'\\\n]|\\[^])*)'`,
    String.raw`([A-Za-z_]\w*)`,
    String.raw`(0[xX][\da-fA-F]+|(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?)`,
    String.raw`(\.\.\.|\.\.|==|~=|<=|>=|[-+*/%^#<>=(){}[\];:,.])`,
  ].join("|"),
  "y",
);

/** Returns the tokens, or null if the text contains anything that is not a Lua token. */
export function luaTokens(text: string): LuaToken[] | null {
  const tokens: LuaToken[] = [];
  PATTERN.lastIndex = 0;
  while (PATTERN.lastIndex < text.length) {
    const match = PATTERN.exec(text);
    if (match === null) return null;
    const [, , , long, double, single, name, number, symbol] = match;
    const string = long ?? double ?? single;
    if (string !== undefined) tokens.push({ kind: "string", text: string });
    else if (name !== undefined) tokens.push({ kind: "name", text: name });
    else if (number !== undefined) tokens.push({ kind: "number", text: number });
    else if (symbol !== undefined) tokens.push({ kind: "symbol", text: symbol });
  }
  return tokens;
}
