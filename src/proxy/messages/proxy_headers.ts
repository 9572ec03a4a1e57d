// Which headers are forwarded and stored, and the directives of Cache-Control.
import { memoized } from "../../bytes/memoized.ts";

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
 * Request headers that are not forwarded: hop-by-hop headers, and those that the proxy sets itself.
 */
const NOT_FORWARDED: ReadonlySet<string> = new Set([
  ...HOP_BY_HOP,
  "accept-encoding",
  "content-length",
  "expect",
  "host",
]);
const NOT_RETURNED: ReadonlySet<string> = new Set(HOP_BY_HOP);
const NOT_STORED = /^(?:date|age|set-cookie|retry-after(?:-ms)?)$|rate-?limit|^anthropic-priority-/;
/** Matches the headers that an edit of the body makes wrong. */
export const DIGEST_HEADER = /^(?:etag|content-md5|(?:content-|repr-)?digest)$/;
const TOKENS_SAVED = "mayfly-tokens-saved";

/** Returns the headers that are not dropped, sorted and joined as `Headers` does, but faster. */
function endToEnd(lines: readonly Header[], dropped: ReadonlySet<string>): Header[] {
  const kept: Header[] = [];
  let named = "";
  for (const line of lines) {
    const name = line[0], value = line[1];
    if (name === "connection" && value !== "keep-alive") named += `,${value}`;
    if (dropped.has(name)) continue;
    let at = kept.length;
    while (at > 0 && kept[at - 1][0] > name) at--;
    if (at > 0 && kept[at - 1][0] === name && name !== "set-cookie") {
      kept[at - 1][1] += `, ${value}`;
    } else {
      for (let i = kept.length; i > at; i--) kept[i] = kept[i - 1];
      kept[at] = [name, value];
    }
  }
  return named === "" ? kept : without(kept, ...listItems(named));
}

/** Returns the request headers for the upstream, sorted by name. */
export function forwardedHeaders(lines: readonly Header[]): Header[] {
  return endToEnd(lines, NOT_FORWARDED);
}

/** Returns the response headers for the client, sorted by name. */
export function returnedHeaders(lines: readonly Header[]): Header[] {
  return endToEnd(lines, NOT_RETURNED);
}

/** Returns the headers of an answer that several clients may share, which exclude its cookies. */
export function sharedHeaders(headers: readonly Header[]): Header[] {
  return without(headers, "set-cookie", "content-length");
}

/**
 * Returns the cookies of an answer. They are only for the client whose request reached the model.
 * When it sends them back, they are part of its keys, unless hashed_headers.ts leaves them out.
 */
export function cookiesOf(headers: readonly Header[]): Header[] {
  return headers.filter(([name]) => name === "set-cookie");
}

export function storedHeaders(shared: readonly Header[]): Header[] {
  return shared.filter(([name]) => !NOT_STORED.test(name));
}

/** Returns the headers of an answer whose usage leaves out this many cached tokens. */
export function withTokensSaved(headers: readonly Header[], tokens: number): Header[] {
  return [...without(headers, TOKENS_SAVED), [TOKENS_SAVED, `${Math.round(tokens)}`]];
}

export function without(headers: readonly Header[], ...names: string[]): Header[] {
  return headers.filter(([name]) => !names.includes(name));
}

export function headerValue(headers: readonly Header[], name: string): string | undefined {
  for (let i = 0; i < headers.length; i++) if (headers[i][0] === name) return headers[i][1];
  return undefined;
}

/** Returns the values of all lines with this name, joined as `Headers` does, or null. */
export function joinedValue(lines: readonly Header[], name: string): string | null {
  let joined: string | null = null;
  for (const line of lines) {
    if (line[0] === name) joined = joined === null ? line[1] : `${joined}, ${line[1]}`;
  }
  return joined;
}

/** Returns the items of a header's value, in lower case. */
export function listItems(value: string): string[] {
  return value.toLowerCase().split(",").map((item) => item.trim());
}

/**
 * Returns the Accept-Encoding for the upstream: those of gzip and br that the client accepts, or else
 * `identity`. Compressing can cost a model server more than its inference.
 */
export function offeredEncodings(lines: readonly Header[]): string {
  return decodableAmong(joinedValue(lines, "accept-encoding") ?? "");
}

const decodableAmong = memoized((value: string): string => {
  const accepted = new Map<string, boolean>();
  for (const item of listItems(value)) {
    const name = item.split(";")[0].trim();
    const weight = Number(/;\s*q\s*=([^;]*)/.exec(item)?.[1] ?? 1);
    accepted.set(name, weight > 0 && accepted.get(name) !== false);
  }
  const names = ["gzip", "br"].filter((name) => accepted.get(name) ?? accepted.get("*"));
  return names.join() || "identity";
});

export interface CacheDirectives {
  readonly noStore: boolean;
  /** Whether an answer, or some of its headers, are for one user. */
  readonly isPrivate: boolean;
  readonly onlyIfCached: boolean;
  /** Whether to call the model even if an answer is cached or an equal call is running. */
  readonly refreshes: boolean;
  /** The oldest acceptable answer, or Infinity if the client names no limit. */
  readonly maxAgeS: number;
  /**
   * How long after its warranty an entry may replace an error, or null if the client does not say.
   */
  readonly staleIfErrorS: number | null;
}

const NO_DIRECTIVES = parseDirectives("");
const directivesOf: (value: string) => CacheDirectives = memoized(parseDirectives);

export function cacheDirectives(headers: readonly Header[]): CacheDirectives {
  const value = headerValue(headers, "cache-control");
  return value === undefined ? NO_DIRECTIVES : directivesOf(value);
}

export function parseDirectives(value: string): CacheDirectives {
  const items = listItems(value);
  const maxAgeS = secondsOf(items, /^max-age="?(\d+)"?$/) ?? Infinity;
  return {
    noStore: items.includes("no-store"),
    isPrivate: items.some((item) => item === "private" || item.startsWith("private=")),
    onlyIfCached: items.includes("only-if-cached"),
    refreshes: items.includes("no-cache") || maxAgeS === 0,
    maxAgeS,
    staleIfErrorS: secondsOf(items, /^stale-if-error="?(\d+)"?$/),
  };
}

/** Returns the least value of a directive, or null. */
function secondsOf(items: readonly string[], directive: RegExp): number | null {
  let least: number | null = null;
  for (const item of items) {
    const seconds = directive.exec(item)?.[1];
    if (seconds !== undefined) least = Math.min(least ?? 2 ** 31, Number(seconds));
  }
  return least;
}
