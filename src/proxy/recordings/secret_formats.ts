// Finds secrets by their form: keys of well-known formats, named tokens, and the URLs of MCP servers.
//
// The texts are usually JSON, and may have JSON inside their strings, so a quote may be escaped any
// number of times. What looks like a secret but may be a name is left to a warning.
// A repetition with a minimum needs a maximum too, or a long text overflows the stack of V8's matcher.
import type { Span } from "../messages/json_spans.ts";

/** What a recording has in place of a secret. */
export const MASK: string = "mayfly-masked-secret";

/** The only group of each pattern is the secret, which ends the match. */
type Format = readonly [pattern: RegExp, isSecret?: (text: string) => boolean];

/** What must not come before a key, unless it ends an escape. */
const INSIDE_WORD: string = String.raw`[\w-](?<!\\[nrt]|\\u\w{4}|%\w\w)`;
/** A final dot ends the sentence. */
const TOKEN: string = String.raw`([\w.~+/=-]{11,65536}[\w~+/=-])`;
const TOKEN_NAME: string = "api[_-]?key|client[_-]?secret|secret[_-]?access[_-]?key|" +
  "(?:access|refresh|auth|authorization|session|id)[_-]?token";
const FORMATS: readonly Format[] = [
  [
    key("sk-|xox[abp]-|github_pat_", String.raw`[\w-]{20,65536}`),
    (it) => isRandom(it) || /[^\W_]{20}/.test(it),
  ],
  [key("xai-|(?:gsk|hf|ek|gh[opsu])_", String.raw`(?:[^\W_]{20}[\w-]*|${MASK})`)],
  // These two may also be part of base64.
  [key("AIza", String.raw`(?<![+/]....)[\w-]{35}(?![\w+/=-])`)],
  [key("A[KS]IA", String.raw`(?<![+/]....)[A-Z\d]{16}(?![\w+/=-])`)],
  [key("eyJ", String.raw`[\w-]{7,65536}\.eyJ[\w-]{7,65536}\.[\w-]+`)],
  [new RegExp(`Bearer ${TOKEN}`, "g"), isRandom],
  [/PRIVATE KEY-----([\w+/=\s\\]{64,65536})(?=-----END)/g],
  [/(?:[?&]|\\u0026)(?:sig|X-\w{1,8}-Signature)=([\w%+/=-]{16,65536})/g],
  [
    new RegExp(
      String.raw`(?:${TOKEN_NAME})(?:\\*["'])? ?[:=] ?(?:\\*["'])?${TOKEN}`,
      "gi",
    ),
    isRandom,
  ],
];
/** The descriptions of MCP servers in the APIs of OpenAI, Anthropic and Gemini. */
const MCP_SERVERS: RegExp = new RegExp(
  [
    /"server_url\\*": ?\\*"[^"]*/,
    /"mcp_?[sS]ervers\\*": ?\[(?:[^[\]]|\[[^[\]]*\]){0,65536}/,
    /"mcp_server\\*"[^{}]{0,4096}/,
  ].map(({ source }) => source).join("|"),
  "g",
);
/** A URL's path and query. */
const URL_PATH: RegExp = /:\/\/[^/?"\s]*([^"\\\s]*)/g;
/** A segment of a path, or the value of a parameter. */
const URL_PART: RegExp = /(?<=[/=])([^/?&=#]{12,65536}=*)(?![^/?&#])/g;
/** Base64 that is too long for a secret. Skipping it is several times faster than searching it. */
const MEDIA: RegExp = /[",][A-Za-z\d+/]{8192}[A-Za-z\d+/]*/g;
/** A run of characters that is too long to be a word. */
const LONG_RUN: RegExp = /(?<![a-z\d])[a-z\d]{12,65536}/gi;

/** Returns the places of the secrets in a text. They may overlap. */
export function findSecrets(text: string): Span[] {
  const spans: Span[][] = [];
  let start: number = 0;
  for (const { 0: media, index } of text.matchAll(MEDIA)) {
    spans.push(secretsIn(text, { start, end: index }));
    start = index + media.length;
  }
  return [...spans.flat(), ...secretsIn(text, { start, end: text.length })];
}

function secretsIn(text: string, part: Span): Span[] {
  const inUrls: Span[] = matchesIn(text, part, [MCP_SERVERS])
    .flatMap((server) => matchesIn(text, server, [URL_PATH]))
    .flatMap((path) => matchesIn(text, path, [URL_PART, mayBeRandom]));
  return FORMATS.flatMap((format) => matchesIn(text, part, format)).concat(inUrls);
}

/** Whether a text mixes digits and letters as no name does. */
export function isRandom(text: string): boolean {
  return /\d/.test(text) && (/[a-z]/.test(text) && /[A-Z]/.test(text) ||
    text.matchAll(LONG_RUN).some(([run]) => /\d/.test(run) && /\D/.test(run)));
}

/** Returns a part of a text that is too long and too mixed to be a word. */
export function randomTextIn(text: string): string | undefined {
  return text.matchAll(LONG_RUN).find(([run]) => /\d|(?:[A-Z][a-z]{0,2}){4}/.test(run))?.[0];
}

export function mayBeRandom(text: string): boolean {
  return isRandom(text) || randomTextIn(text) !== undefined;
}

/** The check of what comes before follows the prefix, for which V8 searches much faster. */
function key(prefixes: string, rest: string): RegExp {
  return new RegExp(`((?:${prefixes})(?<!${INSIDE_WORD}(?:${prefixes}))${rest})`, "g");
}

function matchesIn(text: string, { start, end }: Span, [pattern, isSecret]: Format): Span[] {
  const spans: Span[] = [];
  for (const { 0: match, 1: secret = match, index } of text.slice(start, end).matchAll(pattern)) {
    const matchEnd: number = start + index + match.length;
    if (isSecret?.(secret) ?? true) spans.push({ start: matchEnd - secret.length, end: matchEnd });
  }
  return spans;
}
