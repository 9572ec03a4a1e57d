// The syntax of the model proxy's flags.
import type { Shape } from "./flag_shapes.ts";
import { parseTimeMs } from "./value_kinds.ts";

/** Requests below `prefix` go to `url`. Neither ends in a slash, so the prefix may be empty. */
export interface ProxyRoute {
  readonly prefix: string;
  readonly url: string;
}

const TTL_MS_MAX = parseTimeMs("36500d");
const PREFIX = /^(?:\/(?!\.\.?(?:\/|$))[\w.~-]+)*$/;
const CACHE_PATH = /^(?:\/(?:\*|[\w.~:@%+-]+))+$/;
/** Unless these headers are part of the cache key, one tenant would get another's answers. */
const CREDENTIALS = /^(?:authorization|cookie|(?:x-(?:goog-)?)?api-key)$/;

export const proxyRoutes: Shape<readonly ProxyRoute[]> = {
  placeholder: "<[/prefix=]url>",
  accepts: "a URL such as http://127.0.0.1:8000 or /openai=https://api.example.org, " +
    "without a user, password or query, and with each prefix once",
  parse: (text) => {
    const routes = text.trim().split(/\s+/).map(routeOf);
    if (!routes.every((route) => route !== null)) return undefined;
    const isDistinct = new Set(routes.map(({ prefix }) => prefix)).size === routes.length;
    return isDistinct ? routes.sort((a, b) => b.prefix.length - a.prefix.length) : undefined;
  },
  isFree: true,
};

function routeOf(word: string): ProxyRoute | null {
  const [, path = "", address] = /^(?:(\/[^=]*)=)?(.*)$/.exec(word)!;
  const url = /^https?:\/\/[^?#]+$/i.test(address) ? URL.parse(address) : null;
  const prefix = path.replace(/\/+$/, "");
  if (url === null || url.username !== "" || url.password !== "" || !PREFIX.test(prefix)) {
    return null;
  }
  return { prefix, url: url.href.replace(/\/+$/, "") };
}

/** The TTL of cached answers, which is parsed into milliseconds. */
export const proxyTtl: Shape<number> = {
  placeholder: "<time>",
  accepts: "a number of seconds or a time such as 12h, up to 36500d; or 0 for no TTL",
  parse: (text) => {
    const ms = parseTimeMs(/^\d+$/.test(text) ? `${text}s` : text);
    return ms <= TTL_MS_MAX ? ms : undefined;
  },
};

export const cachePaths: Shape<readonly string[]> = {
  placeholder: "<path>",
  accepts: "the end of a path, such as /embed or /v2/models/*/infer, where * is one segment",
  parse: (text) => wordsLike(text, CACHE_PATH),
  isList: true,
};

export const ignoredHeaders: Shape<readonly string[]> = {
  placeholder: "<name>",
  accepts: "the name of a header, such as x-correlation-id, without wildcards",
  parse: (text) => wordsLike(text.toLowerCase(), /^[\w.-]+$/),
  isList: true,
};

/** Returns a warning if the names include a credential. */
export function credentialsDoubt(text: string): string | null {
  const name = ignoredHeaders.parse(text)?.find((each) => CREDENTIALS.test(each));
  return name === undefined ? null : `includes ${name}, so all clients share their answers`;
}

function wordsLike(text: string, pattern: RegExp): string[] | undefined {
  const words = text.trim().split(/[\s,]+/);
  return words.every((word) => pattern.test(word)) ? words : undefined;
}
