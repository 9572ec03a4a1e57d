// The syntax of the model proxy's flags.
import { OFF, partsOf, type Shape } from "./flag_shapes.ts";
import { parseTimeMs } from "./value_kinds.ts";

/** Requests below `prefix` go to `url`. Neither ends in a slash, so the prefix may be empty. */
export interface ProxyRoute {
  readonly prefix: string;
  readonly url: string;
}

/** The rows in the request's field `inputs` each have an element in the answer's field `outputs`. */
export interface RowRule {
  readonly path: string;
  readonly inputs: string;
  /** Empty if the answer is only the list. */
  readonly outputs: string;
}

/** A value of `--proxy-allow-path`. */
export interface AllowedPath {
  readonly method: string;
  readonly path: string;
}

/** `--proxy-record`, `--proxy-rerecord` or `--proxy-replay`, and its folder. */
export interface Recordings {
  readonly mode: "record" | "rerecord" | "replay";
  readonly dir: string;
}

export const DAY_MS = 86_400_000;
/** The defaults that apply without `--proxy-ttl`. */
export const ANSWER_TTL_MS = DAY_MS, VECTOR_TTL_MS = 30 * DAY_MS;
export const REVALIDATE_MS = 60_000;
/** The same for the vectors of a user who has chosen their age. */
export const VECTOR_REVALIDATE_MS = DAY_MS;
/** Use renews a vector's TTL up to this age. */
export const VECTOR_AGE_MS_MAX = 365 * DAY_MS;
export const TOLERANCE_PERCENT = 3;

/** The default of `--proxy-grace-time` while recording, because a replay needs whole streams. */
export const RECORDING_GRACE_MS = 300_000;

/** The longest value of `proxy-ignore-header`. */
export const IGNORED_HEADERS_BYTES_MAX = 65_536;

const ROW_FIELDS = /^([\w-]+(?:[.|][\w-]+)*)=(?:([\w-]+)|\[\])$/;
const METHOD = /^(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)$/;
const FIELD_PATH = /^[\w-]+(?:\.(?!\d+(?:\.|$))[\w-]+){0,15}$/;
const PREFIX = /^(?:\/(?!\.\.?(?:\/|$))[\w.~-]+)*$/;
/** A segment of a URL's path that is too regular to be a key. */
const PLAIN_SEGMENT = /^(?:[a-z]{0,12}|v\d{1,2}(?:alpha|beta)?\d?)$/;
const CACHE_PATH = /^(?:\/(?:\*(?::\w+)?|[\w.~:@%+-]+))+$/;
/** Unless these headers are part of the cache key, one tenant would get another's answers. */
export const CREDENTIALS =
  /(?:^|-)(?:authorization|cookie|api-?key|(?:access|auth|security)-token|subscription-key)$/;

export const proxyRoutes: Shape<readonly ProxyRoute[]> = {
  placeholder: "<[/prefix=]url>",
  accepts: "a URL such as http://127.0.0.1:8000 or /openai=https://api.example.org, or off",
  parse: (text) => {
    const routes = routesOf(text);
    return typeof routes === "string" ? undefined : routes;
  },
  mistake: (text) => routesOf(text) as string,
  format: (routes) =>
    routes.map(({ prefix, url }) => (prefix && `${prefix}=`) + shownUrl(url)).join(" "),
  isList: true,
};

/** Returns an upstream's URL without the segments of its path that may be a key. */
export function shownUrl(url: string): string {
  // A record of versions can come from an edited file.
  if (!URL.canParse(url)) return url;
  const { origin, pathname } = new URL(url);
  const segments = pathname.split("/").map((each) => PLAIN_SEGMENT.test(each) ? each : "…");
  return origin + segments.join("/").replace(/\/$/, "");
}

/** Returns an upstream's URL without the `/v1` or `/api` that may end it. */
export function serverUrl(url: string): string {
  return url.replace(/(?<!\/)\/(?:v1|api)$/, "");
}

/** Returns the routes, longest prefix first, or a mistake. It quotes no URL, which may hold a key. */
function routesOf(text: string): ProxyRoute[] | string {
  if (OFF.test(text)) return [];
  const routes: ProxyRoute[] = [], words = partsOf(text);
  for (const word of words) {
    const route = routeOf(word), name = words.length > 1 ? `URL ${routes.length + 1}` : "the URL";
    if (typeof route === "string") return `${name} ${route}`;
    if (routes.some(({ prefix }) => prefix === route.prefix)) return `${name} needs its own prefix`;
    routes.push(route);
  }
  return routes.sort((a, b) => b.prefix.length - a.prefix.length);
}

function routeOf(word: string): ProxyRoute | string {
  const [, path = "", address] = /^(?:([^=:]*)=)?(.*)$/.exec(word)!;
  const prefix = path.replace(/\/+$/, ""), url = URL.parse(address);
  if (word === "") return "is empty";
  if (/\$[\w({]/.test(word)) return "has a variable that was not expanded";
  if (/["'“”‘’]/.test(word)) return "has a quote";
  if (!PREFIX.test(prefix)) return "needs a prefix of a slash and letters, digits or ._~-";
  if (!/^https?:\/\//i.test(address)) return "does not start with http:// or https://";
  if (/[?#]/.test(address)) return "has a query or fragment";
  if (url === null) return "has an invalid host or port";
  if (url.username + url.password !== "") return "has credentials, which clients must send instead";
  return { prefix, url: url.href.replace(/\/+$/, "") };
}

/** Returns what a client's base URL needs after the prefix: `/v1`, unless the URL has a version. */
export function missingApiVersion(url: string): string {
  return /\/v\d\w*(?:\/|$)/.test(new URL(url).pathname) ? "" : "/v1";
}

export interface DeclaredVersion {
  readonly prefix: string;
  readonly version: string;
}

export const MODEL_VERSION = /^\w[\w.:@/+-]{0,255}$/;
export const MODEL_VERSION_RULE = "a version of up to 256 letters, digits or _.:@/+-";

export const modelVersions: Shape<readonly DeclaredVersion[]> = {
  placeholder: "<version>",
  accepts: `${MODEL_VERSION_RULE}, such as 7 or /churn=7, once for each upstream`,
  parse: (text) => {
    const all = partsOf(text).map((word) => {
      const [, prefix = "", version] = /^(?:([^=]*?)\/?=)?(.*)$/s.exec(word)!;
      return { prefix, version };
    });
    const isValid = all.every(({ version }) => MODEL_VERSION.test(version));
    return isValid && new Set(all.map(({ prefix }) => prefix)).size === all.length
      ? all
      : undefined;
  },
  format: (all) => all.map(({ prefix, version }) => (prefix && `${prefix}=`) + version).join(" "),
  isList: true,
};

export const ollamaPrefixes: Shape<readonly string[]> = {
  placeholder: "[/prefix]",
  accepts: "the prefix of an upstream, or / for the one without a prefix",
  parse: (text) => wordsLike(text, /^\//)?.map((word) => word.replace(/\/$/, "")),
  format: (prefixes) => prefixes.map((prefix) => prefix || "/").join(" "),
  isList: true,
};

/** Returns the upstream that a flag or command names. The only upstream needs no prefix. */
export function namedRoute(routes: readonly ProxyRoute[], prefix: string): ProxyRoute | undefined {
  return routes.find((route) => route.prefix === prefix || prefix === "" && routes.length === 1);
}

export function unknownPrefix(routes: readonly ProxyRoute[]): string {
  return `needs one of the prefixes of --proxy: ${routes.map((it) => it.prefix || "/").join(" ")}`;
}

/** A time up to `longest`, which is parsed into milliseconds. `zero` describes 0, if it is valid. */
function time(example: string, longest: string, zero?: string): Shape<number> {
  return {
    placeholder: "<time>",
    accepts: `a number of seconds or a time such as ${example}, ` +
      (zero === undefined ? `above 0 and up to ${longest}` : `up to ${longest}; or 0 for ${zero}`),
    parse: (text) => {
      const ms = parseTimeMs(/^\d+(?:\.\d\d?)?$/.test(text) ? `${text}s` : text);
      const isZero = zero !== undefined && parseFloat(text) === 0;
      return ms <= parseTimeMs(longest) && (ms > 0 || isZero) ? ms : undefined;
    },
    format: (ms) => String(ms / 1000),
  };
}

export const proxyTtl = time("12h", "36500d", "no TTL");
export const revalidateTime = time("12h", "36500d", "no checks");
export const staleTime = time("1h", "36500d", "never");
export const drainTime = time("2m", "1d", "no wait");
export const graceTime = time("30s", "1h", "no wait");
export const connectTimeout = time("500ms", "1h");

export const vectorPercentage: Shape<number> = {
  placeholder: "<percent>",
  accepts: "a percentage from 0 to 100, such as 3 or 0.5",
  parse: (text) => {
    const percent = /^\d+(?:\.\d+)? ?%?$/.test(text) ? parseFloat(text) : NaN;
    return percent <= 100 ? percent : undefined;
  },
};

/** Returns an error if clients could not send the password in a header unchanged, or else null. */
export function headerRefusal(password: string): string | null {
  if (/[^ -~]/.test(password)) {
    return "has a character that an HTTP header cannot carry: use only printable ASCII";
  }
  return password.trim() === password
    ? null
    : "starts or ends with a space, which an HTTP header would lose: remove it";
}

export const cachePaths: Shape<readonly string[]> = {
  placeholder: "<path>",
  accepts: "the end of a path, such as /embed or /v2/models/*/infer, where * is one segment",
  parse: (text) => wordsLike(text, CACHE_PATH),
  isList: true,
};

export const cacheRows: Shape<readonly RowRule[]> = {
  placeholder: "<path in=out>",
  accepts:
    "a path and two field names, such as '/v1/models/*:predict instances=predictions', with [] for an answer that is a bare list",
  parse: (text) => {
    const words = partsOf(text.replace(/ ?= ?/g, "=")), rules: RowRule[] = [];
    for (let i = 0; i < words.length; i += 2) {
      const path = words[i], fields = ROW_FIELDS.exec(words[i + 1] ?? "");
      if (!CACHE_PATH.test(path) || fields === null) return undefined;
      for (const inputs of fields[1].split("|")) {
        rules.push({ path, inputs, outputs: fields[2] ?? "" });
      }
    }
    return rules;
  },
  format: (rules) => rules.map((rule) => `${rule.path} ${rule.inputs}=${rule.outputs}`).join(" "),
  isList: true,
};

export const allowedPaths: Shape<readonly AllowedPath[]> = {
  placeholder: "<method path>",
  accepts: "a method and the end of a path, such as 'GET /metrics', where * is one segment",
  parse: (text) => {
    const words = partsOf(text);
    const rules: AllowedPath[] = [];
    for (let i = 0; i < words.length; i += 2) {
      const method = words[i].toUpperCase();
      const path = words[i + 1] ?? "";
      const isPath = path === "/" || CACHE_PATH.test(path.replace(/\/$/, ""));
      if (!METHOD.test(method) || !isPath) return undefined;
      rules.push({ method, path });
    }
    return rules;
  },
  format: (rules) => rules.map(({ method, path }) => `${method} ${path}`).join(" "),
  isList: true,
};

export const ignoredHeaders: Shape<readonly string[]> = {
  placeholder: "<name>",
  accepts: "the name of a header, such as x-call-id, or its start followed by *",
  parse: (text) =>
    text.length > IGNORED_HEADERS_BYTES_MAX
      ? undefined
      : wordsLike(text.toLowerCase(), /^[\w.-]{1,256}\*?$/),
  isList: true,
};

/** Without one of these fields in the key, a request would get the answer to another. */
const ESSENTIAL_FIELD = /^(?:model|stream|messages(?:\.content)?|prompt|inputs?|contents)$/;

export const ignoredFields: Shape<readonly string[]> = {
  placeholder: "<path>",
  accepts:
    "a JSON path such as user, metadata.run_id or messages[*].id, but not model, stream or the prompt",
  parse: (text) => {
    const paths = wordsLike(text.replace(/\$\.|(?:\[\*?\]|\.\*)(?=\.)/g, ""), FIELD_PATH);
    return paths?.some((path) => ESSENTIAL_FIELD.test(path)) ? undefined : paths;
  },
  isList: true,
};

/** The patterns are compiled at startup, because their library takes long to load. */
export const ignoredTexts: Shape<readonly string[]> = {
  placeholder: "<regex>",
  accepts: "a regular expression in RE2's syntax, such as '\\d{4}-\\d\\d-\\d\\d'",
  parse: (text) => {
    const patterns = text.replace(/\n$/, "").split("\n");
    return patterns.includes("") ? undefined : patterns;
  },
  isFree: true,
};

export const keptNames: Shape<readonly string[]> = {
  placeholder: "<name>",
  accepts: "the whole name of a header, cookie or field, such as baggage",
  parse: (text) => wordsLike(text.toLowerCase(), /^[\w.~-]{1,256}$/),
  isList: true,
};

export const recordedHeaders: Shape<readonly string[]> = {
  placeholder: "<name>",
  accepts: "the whole name of a header that is no credential, such as x-tenant",
  parse: (text) => {
    const names = keptNames.parse(text);
    return names?.some((name) => CREDENTIALS.test(name)) ? undefined : names;
  },
  isList: true,
};

/** Returns a warning if the names include a credential. */
export function credentialsDoubt(text: string): string | null {
  const name = ignoredHeaders.parse(text)?.find((each) => CREDENTIALS.test(each));
  return name === undefined ? null : `includes ${name}, so all clients share their answers`;
}

function wordsLike(text: string, pattern: RegExp): string[] | undefined {
  const words = partsOf(text);
  return words.every((word) => pattern.test(word)) ? words : undefined;
}
