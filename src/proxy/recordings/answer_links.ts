// Points the URLs that SDKs follow from an answer at the proxy, so that the next request is recorded.
//
// Only the named headers and fields count. A file has them below `FILE_ORIGIN`, since neither the
// proxy's address nor the upstream's need be the same in a replay.
import { Buffer } from "node:buffer";
import type { ProxyRoute } from "../../config/proxy_settings.ts";
import { proxyPathOf } from "../admission/client_answers.ts";
import { pathTree, visitFields } from "../keys/body_edits.ts";
import type { Bytes } from "../messages/body_source.ts";
import { membersOf, shortValue, wholeSpan } from "../messages/json_spans.ts";
import { type Header, headerValue } from "../messages/proxy_headers.ts";
import { FIELDS_MAX } from "../resources/proxy_limits.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import { routeOf } from "../upstream/upstream_url.ts";
import type { KnownRequest } from "./client_request.ts";

export const FOLLOWED_HEADERS: readonly string[] = ["operation-location", "x-goog-upload-url"];
/** Anthropic's batches, the queues of fal, Black Forest Labs and Replicate, and Azure's lists. */
export const FOLLOWED_FIELDS: readonly string[] = `results_url data.results_url status_url
  response_url cancel_url polling_url urls.get urls.cancel urls.stream nextLink`.split(/\s+/);
export const FILE_ORIGIN = "http://proxy.invalid";

const FIELD_PATHS = pathTree(FOLLOWED_FIELDS);
/** Such an answer is a user's file or a model's output, whatever its fields are called. */
const DOWNLOAD = /(?:\/content|\/results|:download)$/;

type Head = Pick<AnswerHead, "status" | "headers">;

export interface LinkOptions {
  readonly routes: readonly ProxyRoute[];
  /** The request's path, and the origin under which its client knows the proxy. */
  readonly path: string;
  readonly clientOrigin: string;
  /** Returns the URL for a path and query of the proxy. */
  urlOf(path: string): string;
  /** Reports a URL that cannot be rewritten. */
  onForeign?(name: string, origin: string): void;
}

/** Whether an answer's body may have a URL to rewrite. A model's answer never has. */
export function mayHaveLinks(request: KnownRequest, { status, headers }: Head): boolean {
  const { isInference, target: { method }, report: { path } } = request;
  const has = (name: string) => headerValue(headers, name) !== undefined;
  return !isInference && method !== "HEAD" && status >= 200 && status <= 202 &&
    !DOWNLOAD.test(path) &&
    /^application\/json\b(?!-)/i.test(headerValue(headers, "content-type") ?? "") &&
    !has("content-encoding") && !has("content-disposition");
}

export function relinkedHeaders({ status, headers }: Head, options: LinkOptions): Header[] {
  const isRedirect = status === 202 || status > 300 && status < 400;
  return headers.map(([name, value]) => {
    const isFollowed = FOLLOWED_HEADERS.includes(name) || name === "location" && isRedirect;
    // A redirect that may lead through the proxy is relative by now.
    return [name, isFollowed ? relinked(name, value, options, name !== "location") : value];
  });
}

/** Returns the same bytes unless they are a JSON object with a URL to rewrite. */
export function relinkedBody(body: Bytes, options: LinkOptions): Bytes {
  const parts: Uint8Array[] = [];
  let copied = 0;
  visitFields(body, membersOf(body, wholeSpan(body), FIELDS_MAX) ?? [], FIELD_PATHS, (member) => {
    const given = shortValue(body, member);
    const url = typeof given === "string" ? relinked(member.name, given, options, true) : given;
    if (url === given) return;
    parts.push(body.subarray(copied, member.start), Buffer.from(JSON.stringify(url)));
    copied = member.end;
  });
  return parts.length === 0 ? body : Buffer.concat([...parts, body.subarray(copied)]);
}

function relinked(name: string, text: string, options: LinkOptions, mayRewrite: boolean): string {
  const { routes, path, clientOrigin } = options;
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol)) return text;
  const isOwn = url.origin === FILE_ORIGIN || url.origin === clientOrigin;
  const proxied = isOwn
    ? url.pathname
    : proxyPathOf(routes, mayRewrite ? [routeOf(routes, path)!, ...routes] : [], url);
  if (proxied !== null) return options.urlOf(proxied + url.search + url.hash);
  options.onForeign?.(name, url.origin);
  return text;
}
