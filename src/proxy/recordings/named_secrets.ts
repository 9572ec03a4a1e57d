// Finds the secrets that follow their names in a request: in YAML, INI, properties, JSON, code and
// connection strings, in any letter case.
//
// As in secret_formats.ts, a quote may be escaped any number of times.
import { beginsWithCode, beginsWithPlaceholder } from "./code_references.ts";
import { MASK, mayBeRandom, mayBeWord, randomTextIn, type SecretSpan } from "./secret_formats.ts";

const QUOTE: string = String.raw`\\{0,15}["']`;
const BLANKS: string = String.raw`(?:[ \t]|\\{1,8}t){0,64}`;
const NAME_END: string = "pass(?:word|wd|phrase)?|pwd|secret|token|key(?:_base)?";
/** Kubernetes has a variable's name and its value on two lines. */
const SIGN: string = String
  .raw`${BLANKS}(?::=|=>|[:=]|(?:\r?\n|(?:\\{1,8}r)?\\{1,8}n)${BLANKS}value:)`;
/** A quote that ends a JSON string is followed by `,:]}`. */
const QUOTED: string = String.raw`${QUOTE}([^\s"'\\,:\]}][^\n"'\\]{0,1024})(?=[\\"'])`;
/** It ends before the next pair of a connection string or a query. */
const BARE: string = String.raw`((?![:=])(?:(?![;&,][\w ]{1,32}=)[^\s"'\\\x60]){1,4096})`;
/** A value that follows a quoted name needs quotes too, or it might be a number of JSON. */
const ASSIGNMENT: RegExp = new RegExp(
  `(${NAME_END})(?:(?:${QUOTE})?${SIGN}${BLANKS}${QUOTED}|${SIGN}${BLANKS}${BARE})`,
  "gi",
);
const PUNCTUATION: RegExp = /[,;.)\]}]{1,4}$/;
const NAME_LENGTH_MAX: number = 48;
/** How much of the text from a value's start is inspected for code. */
const AHEAD_LENGTH: number = 256;

/** These three match the ends of names in lower case, with `_` between their words. */
const SECRET_NAME: RegExp = new RegExp(
  "(?:password|passwd|passphrase|pwd|_pass|secret|" +
    "(?:api|access|account|auth|secret|private|master|signing|encryption)_?(?:key(?:_base)?|token))$",
);
const KEY_NAME: RegExp = /(?:^|_)(?:key|token)$/;
/** The keys of tables, files and maps, and the tokens of pages and vocabularies. */
const DATA_NAME: RegExp = new RegExp(
  "(?:^|_)(?:cache|sort|primary|foreign|partition|row|object|s3|file|public|routing|" +
    "idempotency|page|next|continuation|bos|eos|pad|unk)_(?:key|token)$",
);
/** A path, a URL, a date, a type, or a special token of a vocabulary. */
const OTHER_VALUE: RegExp =
  /^(?:[.~]{0,2}\/|\w{1,16}:\/\/|\d{4}-\d\d-\d\d|(?:Big)?(?:U?int|float|bytes)\d|<)/i;
/** The type of a key, a slice, or a variable whose capitals look random. */
const OTHER_CODE: RegExp =
  /^[A-Z]\w*(?:Private|Public|Secret)Key\b|^[\w.]+\[[-:]|^(?=\D*$).*(?:Key|Token|Secret)/;
const SECRET_LENGTH_MIN: number = 6;
const KEY_LENGTH_MIN: number = 8;

/** Leaves out the values that have a mask already, so that each mask keeps its digest. */
export function namedSecretsIn(text: string): SecretSpan[] {
  const spans: SecretSpan[] = [];
  for (const { 0: match, 1: ending, 2: quoted, 3: bare, index } of text.matchAll(ASSIGNMENT)) {
    const start: number = index + match.length - (quoted ?? bare).length;
    const value: string = quoted ?? bare.replace(PUNCTUATION, "");
    const name: string = nameBefore(text, index + ending.length);
    if (value.includes(MASK) || !isSecret(name, value)) continue;
    const isCode = quoted === undefined ? beginsWithCode : beginsWithPlaceholder;
    if (isCode(text.slice(start, start + AHEAD_LENGTH))) continue;
    spans.push({ start, end: start + value.length, mayBeWord: mayBeWord(value) });
  }
  return spans;
}

/** Returns the name that ends at an offset, in lower case and with `_` between its words. */
function nameBefore(text: string, end: number): string {
  return text.slice(Math.max(0, end - NAME_LENGTH_MAX), end).split(/\\[nrt]|[^\w.-]/).at(-1)!
    .replace(/[.-]|(?<=[a-z\d])(?=[A-Z])/g, "_").toLowerCase();
}

function isSecret(name: string, value: string): boolean {
  if (OTHER_CODE.test(value)) return false;
  if (OTHER_VALUE.test(value) && randomTextIn(value) === undefined) return false;
  if (SECRET_NAME.test(name)) {
    return value.length >= SECRET_LENGTH_MIN && (/\d/.test(value) || mayBeRandom(value));
  }
  if (!KEY_NAME.test(name) || value.includes(" ") || !/\d/.test(value)) return false;
  if (name === "key" || name === "token") return randomTextIn(value) !== undefined;
  return value.length >= KEY_LENGTH_MIN && !DATA_NAME.test(name);
}
