// Which headers are forwarded and stored, and the cache's own: Cache-Control and Cache-Status.

/** An HTTP header, with its name in lower case. */
export type Header = [name: string, value: string];

const HOP_BY_HOP: readonly string[] = [
  "connection",
  "keep-alive",
  "proxy-authenticate",
  "proxy-authorization",
  "proxy-connection",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
];
/**
 * Request headers that are not forwarded: hop-by-hop headers, and those that `fetch` sets itself.
 */
const NOT_FORWARDED: ReadonlySet<string> = new Set([
  ...HOP_BY_HOP,
  "accept-encoding",
  "content-length",
  "expect",
  "host",
]);
const NOT_RETURNED: ReadonlySet<string> = new Set(HOP_BY_HOP);
const NOT_STORED = /^(?:date|age|retry-after(?:-ms)?)$|rate-?limit/;

function endToEnd(headers: Headers, dropped: ReadonlySet<string>): Header[] {
  const kept: Header[] = [];
  let named: string[] = [];
  for (const header of headers) {
    if (header[0] === "connection") named = listItems(header[1]);
    else if (!dropped.has(header[0])) kept.push(header);
  }
  return named.length === 0 ? kept : without(kept, ...named);
}

/** Returns the request headers for the upstream, sorted by name. */
export function forwardedHeaders(request: Request): Header[] {
  return endToEnd(request.headers, NOT_FORWARDED);
}

export function returnedHeaders(response: Response): Header[] {
  return endToEnd(response.headers, NOT_RETURNED);
}

/**
 * Returns the headers of an answer that several clients share. Cookies are removed, because a
 * client must not get another's cookie, and a client that sent back a changing cookie would never
 * hit.
 */
export function sharedHeaders(headers: readonly Header[]): Header[] {
  return without(headers, "set-cookie", "content-length");
}

export function storedHeaders(shared: readonly Header[]): Header[] {
  return shared.filter(([name]) => !NOT_STORED.test(name));
}

export function without(headers: readonly Header[], ...names: string[]): Header[] {
  return headers.filter(([name]) => !names.includes(name));
}

export function headerValue(headers: readonly Header[], name: string): string | undefined {
  return headers.find((header) => header[0] === name)?.[1];
}

function listItems(value: string): string[] {
  return value.toLowerCase().split(",").map((item) => item.trim());
}

export interface CacheDirectives {
  readonly noStore: boolean;
  readonly onlyIfCached: boolean;
  /** Whether to call the model even if an answer is cached or an equal call is running. */
  readonly refreshes: boolean;
  /** The oldest acceptable answer, or Infinity if the client names no limit. */
  readonly maxAgeS: number;
}

const NO_DIRECTIVES = parseDirectives("");

export function cacheDirectives(headers: readonly Header[]): CacheDirectives {
  const value = headerValue(headers, "cache-control");
  return value === undefined ? NO_DIRECTIVES : parseDirectives(value);
}

function parseDirectives(value: string): CacheDirectives {
  const items = listItems(value);
  let maxAgeS = Infinity;
  for (const item of items) {
    const seconds = /^max-age="?(\d+)"?$/.exec(item)?.[1];
    if (seconds !== undefined) maxAgeS = Math.min(maxAgeS, Number(seconds), 2 ** 31);
  }
  return {
    noStore: items.includes("no-store"),
    onlyIfCached: items.includes("only-if-cached"),
    refreshes: items.includes("no-cache") || maxAgeS === 0,
    maxAgeS,
  };
}

/** Returns the headers with this cache's entry appended to Cache-Status (RFC 9211). */
export function withCacheStatus(
  headers: readonly Header[],
  status: string,
  key?: string,
): Header[] {
  const before = headerValue(headers, "cache-status");
  const own = key === undefined ? `mayfly; ${status}` : `mayfly; ${status}; key="${key}"`;
  return before === undefined
    ? [...headers, ["cache-status", own]]
    : [...without(headers, "cache-status"), ["cache-status", `${before}, ${own}`]];
}
