// Finds secrets by their form: keys of well-known formats, named tokens, passwords, and the URLs of
// MCP servers.
//
// The texts are usually JSON, and may have JSON inside their strings, so a quote may be escaped any
// number of times.
// A repetition with a minimum needs a maximum too, or a long text overflows the stack of V8's matcher.
import type { Span } from "../messages/json_spans.ts";
import { beginsWithCode } from "./code_references.ts";
import { ANY_PASSWORD_FIELD, PASSWORD_FIELD, passwordsIn } from "./password_fields.ts";

/** What a recording has in place of a secret. */
export const MASK: string = "mayfly-masked-secret";

/** The only group of each pattern is the secret, which ends the match. */
type Format = readonly [pattern: RegExp, isSecret?: (text: string, ahead: string) => boolean];

export interface SecretSpan extends Span {
  /** Whether it may be an ordinary word or number elsewhere in the exchange. */
  readonly mayBeWord?: boolean;
}

/** Returns the places of the secrets in a text. They may overlap. */
export type SecretFinder = (text: string) => SecretSpan[];

/** How much of the text from a secret's start a format may inspect. */
const AHEAD_LENGTH: number = 256;
/** What must not come before a key, unless it ends an escape. */
const INSIDE_WORD: string = String.raw`[\w-](?<!\\[nrt]|\\u\w{4}|%\w\w)`;
/** A final dot ends the sentence. */
const TOKEN: string = String.raw`([\w.~+/=-]{11,65536}[\w~+/=-])`;
const TOKEN_NAME: string = "api[_-]?key|client[_-]?secret|secret[_-]?access[_-]?key|" +
  "(?:access|refresh|auth|authorization|session|id)[_-]?token";
const KEY_FORMATS: readonly Format[] = [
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
];
const NAMED_TOKEN: RegExp = new RegExp(
  String.raw`(?:${TOKEN_NAME})(?:\\*["'])? ?[:=] ?(?:\\*["'])?${TOKEN}`,
  "gi",
);
const TOKEN_FORMATS: readonly Format[] = [
  ...KEY_FORMATS,
  [NAMED_TOKEN, (it, ahead) => isRandom(it) && !beginsWithCode(ahead)],
];
/** What follows a URL's scheme, and a character of its login. */
const SLASHES: string = String.raw`:\\{0,15}/\\{0,15}/`;
const LOGIN: string = String.raw`[^\s"'\\/?#@:]`;
/** What manuals write for a URL's password. */
const EXAMPLE_PASSWORD: RegExp = /^(?:pass(?:word)?|\*+|%s)$/i;
const PASSWORD_FORMATS: readonly Format[] = [
  [
    // A port may be followed by a list with a mail address.
    new RegExp(
      String.raw`${SLASHES}${LOGIN}{0,256}:(?!\d+[,;)])((?:${LOGIN}|[@:]){1,256})(?=@[\w[{$<])`,
      "g",
    ),
    (it) => !EXAMPLE_PASSWORD.test(it) && !beginsWithCode(`${it}@`),
  ],
  // A user's name may be a token.
  [new RegExp(`${SLASHES}(${LOGIN}{12,256})(?=(?::${LOGIN}{0,256})?@)`, "g"), mayBeRandom],
  // As Python prints a field.
  [/'password': ?'([^'"\\]{1,256})(?=')/gi],
];
const VARIABLE_NAME: string = "KEY|TOKEN|SECRET|PASSWORD";
/** The value of an environment variable. A quote that ends a JSON string is followed by `,:]}`. */
const VARIABLE_FORMATS: readonly Format[] = [
  String.raw`([^\s"'\\]{7,65536}[^\s"'\\,;.\x60])`,
  String.raw`\\{0,15}["']([^\s"'\\,:\]}][^\n"'\\]{7,1024})(?=[\\"'])`,
].map((value) => [
  new RegExp(`(?:${VARIABLE_NAME})=${value}`, "g"),
  (it, ahead) => /\d/.test(it) && !beginsWithCode(ahead),
]);
/** What makes a short word a credential. A bare `key` may also be that of a table. */
const KEY_NAME: string = `${VARIABLE_NAME}|` +
  "(?i:(?:api|access|secret|auth|master|admin|virtual)[ _-]?(?:key|token)|authorization)";
/** A value that follows a quoted name needs quotes too, or it might be JSON's `null`. */
const ASSIGNMENT: string = String
  .raw`(?:\\{0,15}["'] ?[:=] ?\\{0,15}["']| ?[:=] ?(?:\\{0,15}["'])?)`;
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

/**
 * Returns the finder for a request or an answer. A request gets more masks, because only those in an
 * answer change what a test sees. `shortKeys` are the request's credentials that may be words.
 */
export function secretFinder(
  side: "request" | "answer",
  shortKeys: Iterable<string> = [],
): SecretFinder {
  const isRequest: boolean = side === "request";
  const formats: Format[] = [...PASSWORD_FORMATS, ...isRequest ? VARIABLE_FORMATS : []];
  const ofShortKeys: Format[] = shortKeyFormats([...shortKeys]);
  return outsideMedia((text) => {
    const passwords: Span[] = [
      ...passwordsIn(text, isRequest ? ANY_PASSWORD_FIELD : PASSWORD_FIELD),
      ...matchesOf(text, formats),
    ];
    return [
      ...tokensIn(text, TOKEN_FORMATS),
      ...passwords.map((it) => ({ ...it, mayBeWord: mayBeWord(text.slice(it.start, it.end)) })),
      ...matchesOf(text, ofShortKeys).map((it) => ({ ...it, mayBeWord: true })),
    ];
  });
}

/** Finds what 0.11.0 has masked in its files: no passwords, but code in the place of a token. */
export const findFormerSecrets: SecretFinder = outsideMedia((text) =>
  tokensIn(text, [...KEY_FORMATS, [NAMED_TOKEN, isRandom]])
);

export function outsideMedia(find: SecretFinder): SecretFinder {
  return (text) => {
    const spans: SecretSpan[][] = [];
    const search = (from: number, to: number): SecretSpan[] =>
      find(text.slice(from, to)).map((it) => ({
        ...it,
        start: from + it.start,
        end: from + it.end,
      }));
    let start: number = 0;
    for (const { 0: media, index } of text.matchAll(MEDIA)) {
      spans.push(search(start, index));
      start = index + media.length;
    }
    return [...spans.flat(), ...search(start, text.length)];
  };
}

function tokensIn(text: string, formats: readonly Format[]): Span[] {
  const inUrls: Span[] = matchesOf(text, [[MCP_SERVERS]])
    .flatMap((server) => matchesIn(text, server, [URL_PATH]))
    .flatMap((path) => matchesIn(text, path, [URL_PART, mayBeRandom]));
  return matchesOf(text, formats).concat(inUrls);
}

function shortKeyFormats(keys: readonly string[]): Format[] {
  const usable: string[] = keys.filter((word) => /^\w/.test(word));
  const formatOf = (names: string, words: readonly string[]): Format[] => {
    const choice: string = words.map((word) => RegExp.escape(word)).join("|");
    const pattern: string = String
      .raw`(?:Bearer |(?:${names})${ASSIGNMENT})(${choice})(?!\.?[\w-])`;
    return words.length > 0 ? [[new RegExp(pattern, "g")]] : [];
  };
  return [
    ...formatOf(KEY_NAME, usable),
    ...formatOf("(?i:key|token)", usable.filter((word) => !mayBeWord(word, 0))),
  ];
}

/** Whether a text is too plain to be masked wherever it occurs. */
export function mayBeWord(text: string, lengthMin: number = 8): boolean {
  if (text.length < lengthMin || !/[a-z]/i.test(text)) return true;
  return !/\d/.test(text) && !mayBeRandom(text);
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

function matchesOf(text: string, formats: readonly Format[]): Span[] {
  return formats.flatMap((format) => matchesIn(text, { start: 0, end: text.length }, format));
}

function matchesIn(text: string, { start, end }: Span, [pattern, isSecret]: Format): Span[] {
  const spans: Span[] = [];
  for (const { 0: match, 1: secret = match, index } of text.slice(start, end).matchAll(pattern)) {
    const matchEnd: number = start + index + match.length;
    const at: number = matchEnd - secret.length;
    const isFound: boolean = isSecret?.(secret, text.slice(at, at + AHEAD_LENGTH)) ?? true;
    if (isFound) spans.push({ start: at, end: matchEnd });
  }
  return spans;
}
