// The texts that a simple regular expression matches, so that the manual can list them.

const TOKEN = /\(\?:|\[\w+\]|\.\*|\\\W|./g;

/**
 * Expands alternatives, `(?:)`, `?` and classes such as `[ab]`. `.*` becomes `*`, and the anchors
 * `^` and `$` are kept. Throws for any other syntax.
 */
export function patternTexts({ source }: RegExp): string[] {
  const tokens: string[] = source.match(TOKEN)!;

  function group(): string[] {
    let texts = [""];
    for (let token = tokens.shift(); token && token !== ")"; token = tokens.shift()) {
      if (token === "|") return [...texts, ...group()];
      const endings = atom(token);
      if (tokens[0] === "?") {
        tokens.shift();
        endings.unshift("");
      }
      texts = texts.flatMap((text) => endings.map((ending) => text + ending));
    }
    return texts;
  }

  function atom(token: string): string[] {
    if (token === "(?:") return group();
    if (token === ".*") return ["*"];
    if (/^\[\w/.test(token)) return [...token.slice(1, -1)];
    if (/^(?:\\\W|[\w:;%^$-])$/.test(token)) return [token.at(-1)!];
    throw new Error(`Cannot list the matches of /${source}/: received ${token}`);
  }

  return group();
}
