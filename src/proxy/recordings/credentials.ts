// Recognizes the credentials of one request, so that its recording can leave them out or mask them.
//
// A field that is left out takes no part in matching. Common words such as `key` therefore count
// only where they cannot be a model's input.
import { createHash } from "node:crypto";
import type { Header } from "../messages/proxy_headers.ts";
import { MASK, mayBeRandom } from "./secret_formats.ts";

/** The endings of names that mean a credential. All names are compared without case, `_` and `-`. */
const CREDENTIAL_NAME = new RegExp(
  "(?:(?:api|access|secret|subscription|auth|private|embedding)key|accesskeyid|connectionstring|" +
    "(?:api|access|auth|authorization|bearer|refresh|session|security|hf|azuread)token|" +
    "(?:api|app|client|webhook)secret|^authorization|^(?:vertex)?credentials|extraheaders)$",
);
/** The further names of credentials in a query, and in the description of a connection. */
const LOGIN_NAME = new RegExp(
  "^(?:key|sig|auth|authconfig|jwt|headers)$|(?:secrets?|password|signature|assertion)$|" +
    "(?:authorization|authentication|credentials?)$|" +
    "(?<!page|pagination|next|continuation|sync|cursor)token$",
);
/** The fields that describe connections to other services. */
const CONNECTION_FIELD = /^(?:tools|mcpservers|datasources|connectors|auth)$/;
/** The fields that hold a model's input, a filter or a schema, in which any name may occur. */
const DATA_FIELD = new RegExp(
  "^(?:messages|inputs?|contents|prompt|documents|instances|rows|records|features|dataframe.+|" +
    "filters?|function|inputexamples|properties|.*(?:schema|defs|definitions))$",
);
/** The key of an Azure function. A short `code` is more likely that of a country or a product. */
const FUNCTION_KEY = /^code=.{32}/;
/** The names of logins that are suspect outside a connection, whatever their value. */
const SUSPECT_NAME = /(?:password|passwd|passphrase|secrets?|^token|^headers)$/;
const API_KEY_HEADER = /^(?:authorization|(?:x-(?:goog-)?)?api-key)$/;
const SECRET_HEADER = /auth|key|token|secret|pass|cookie|credential/;
/** Those of them that hold a credential for certain, besides the names of `fieldRole()`. */
const LOGIN_HEADER: RegExp = /(?:^|-)(?:auth|cookie|(?:x|admin|app|functions|master|virtual)-key)$/;
/** A value that is one secret, perhaps in quotes or after a scheme. */
const WHOLE_SECRET: RegExp = /^"?(?:(?:Bearer|Basic|Token|Key) +)?([^\s"\\;,]+)"?$/i;
/** A shorter secret is probably a placeholder such as `ollama`, and may be an ordinary word. */
const SECRET_LENGTH_MIN: number = 12;
const SECRET_WORD = /[\w.~+/-]{12,512}/g;
const SECRETS_MAX = 256;
const STRING_MEMBER: RegExp = /"([\w-]{1,64})": ?"((?:[^"\s\\]|\\\/){12,8192})"/g;
/** What resembles a key although it is not masked. Quotes are escaped as in a file. */
const SUSPECT_FORMAT = new RegExp(
  [
    /(?:(?<![\w+/-])|\\n)(?:sk-|xai-|xox[abp]-|(?:gsk|hf|ek|gh[opsu]|github_pat)_)[\w-]{20}/,
    /Bearer [\w.~+/-]{20}|PRIVATE KEY-----[\s\\]/,
    /(?:api_?[kK]ey|(?:access|refresh|authorization)_?[tT]oken|secret)\\+": ?\\+"[\w.~+/-]{12}/,
  ].map(({ source }) => source).join("|"),
);

export type FieldRole = "credential" | "connection" | "data" | "other";

export function fieldRole(name: string, isInConnection: boolean): FieldRole {
  const folded = foldedName(name);
  if (CREDENTIAL_NAME.test(folded)) return "credential";
  if (isInConnection && LOGIN_NAME.test(folded)) return "credential";
  if (DATA_FIELD.test(folded)) return "data";
  return isInConnection || CONNECTION_FIELD.test(folded) ? "connection" : "other";
}

/** Which strings of a field may be secrets: all, those of its headers, or only the random ones. */
export type Suspicion = "all" | "headers" | "random";

/** Takes the name of a field that is not left out. */
export function suspicionOf(name: string): Suspicion | null {
  const folded: string = foldedName(name);
  if (SUSPECT_NAME.test(folded)) return folded === "headers" ? "headers" : "all";
  return LOGIN_NAME.test(folded) ? "random" : null;
}

/** Returns the tokens that a JSON answer issues. It must not be a model's, whose fields are data. */
export function issuedTokens(json: string): string[] {
  const isIssued = ([, name, value]: RegExpExecArray): boolean =>
    fieldRole(name, false) === "credential"
      ? /token$/i.test(name) || mayBeRandom(value)
      : SUSPECT_NAME.test(foldedName(name)) && mayBeRandom(value);
  return json.matchAll(STRING_MEMBER).filter(isIssued).map(([, , value]) => value).toArray();
}

export class Credentials {
  /** The texts to mask wherever the exchange repeats them. */
  readonly secrets: Set<string> = new Set();
  /** The credentials that are too short for that. */
  readonly placeholders: Set<string> = new Set();
  /** The other words of what is left out, which may be names. */
  readonly #words = new Set<string>();

  /** `ignoredNames` are further parameters to leave out of queries. */
  constructor(readonly headers: readonly Header[], readonly ignoredNames: readonly string[]) {
    for (const [name, value] of headers) {
      if (LOGIN_HEADER.test(name) || fieldRole(name, true) === "credential") this.add(value);
      else if (SECRET_HEADER.test(name)) this.#addWords(value);
    }
  }

  /** A digest of the request's API key. AWS's signatures differ in each request, and do not count. */
  get account(): string {
    const keys = this.headers
      .filter(([name, value]) => API_KEY_HEADER.test(name) && !value.startsWith("AWS4-"));
    return createHash("sha256").update(keys.join("\n")).digest("base64").slice(0, 11);
  }

  /** Remembers a value that has been left out, in case the prompt or the answer repeats it. */
  add(value: string): void {
    const whole = WHOLE_SECRET.exec(value)?.[1];
    if (whole !== undefined && whole.length < SECRET_LENGTH_MIN) {
      return addBounded(this.placeholders, whole);
    }
    // A cookie, a signature or a set of headers has names beside its secrets.
    const random = value.match(SECRET_WORD)?.filter(mayBeRandom) ?? [];
    const bearers = value.match(/(?<=Bearer )[\w.~+/-]{12,8192}/g) ?? [];
    for (const secret of [...whole ? [whole] : [], ...bearers, ...random]) {
      const forms = [
        secret,
        encodeURIComponent(secret.toWellFormed()),
        secret.replaceAll("/", "\\/"),
      ];
      for (const form of forms) addBounded(this.secrets, form);
    }
    this.#addWords(value);
  }

  #addWords(value: string): void {
    for (const [word] of value.matchAll(SECRET_WORD)) {
      if (!/^(?:authorization|application\/.*)$/i.test(word)) addBounded(this.#words, word);
    }
  }

  /** Returns an absolute or relative URL without its credentials. */
  stripUrl(url: string): string {
    const [, address, given = ""] = /^([^?]*)(?:\?(.*))?$/s.exec(url)!;
    const query = this.stripQuery(given);
    return address.replace(/^(\w+:\/\/)[^/]*@/, "$1") + (query && `?${query}`);
  }

  /** Returns a query or a URL-encoded form without its credentials. */
  stripQuery(query: string): string {
    return `&${query}`.replace(/&([^&=]*)=([^&]*)/g, (pair, encoded: string, value: string) => {
      const name = unescape(encoded);
      const isSecret = fieldRole(name, true) === "credential" || FUNCTION_KEY.test(pair.slice(1));
      if (isSecret) this.add(unescape(value));
      return isSecret || this.ignoredNames.includes(name) ? "" : pair;
    }).slice(1);
  }

  /** Whether the text of a file still seems to hold a credential, of this request or any other. */
  appearIn(file: string): boolean {
    const text = file.replaceAll(MASK, "*");
    return SUSPECT_FORMAT.test(text) ||
      [...this.secrets, ...this.#words].some((each) => text.includes(each));
  }
}

function foldedName(name: string): string {
  return name.toLowerCase().replace(/[_-]/g, "");
}

function addBounded(texts: Set<string>, text: string): void {
  if (texts.size < SECRETS_MAX) texts.add(text);
}
