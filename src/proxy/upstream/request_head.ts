// The request line and headers for a model server, which equal those that `fetch` sends.
import { remembered } from "../../bytes/memoized.ts";
import { type Header, headerValue } from "../messages/proxy_headers.ts";
import type { HttpProxy } from "./http_proxy.ts";
import type { TransportUser } from "./transport.ts";
import type { UpstreamRequest } from "./upstream.ts";

const DEFAULTS = [["accept", "*/*"], ["accept-language", "*"], ["user-agent", navigator.userAgent]];
/** Matches the targets that need no normalization. */
const PLAIN_TARGET = /^\/[\w/:?=&-]*$/;
const INVALID_IN_HEADER = /[^\t -~\x80-\xff]/;

export function hasRequestBody(method: string): boolean {
  return method !== "GET" && method !== "HEAD";
}

/** Returns the Accept-Encoding to send. A range of compressed bytes could not be decoded. */
export function acceptEncoding({ headers, encodings = "identity" }: UpstreamRequest): string {
  return headerValue(headers, "range") === undefined ? encodings : "identity";
}

/** Returns the head as Latin-1 text. Throws if the request must not be sent. */
export function requestHead(
  { request, body, via }: TransportUser,
  server: URL,
  keepsAlive: boolean,
  httpProxy: HttpProxy | null,
): string {
  const { method, url, headers } = request;
  // A request in a tunnel reaches the server as it is, and must not carry the proxy's credentials.
  const relay = server.protocol === "http:" ? httpProxy : null;
  const start = startOf(method, url, headers, acceptEncoding(request), via, server, relay) +
    (keepsAlive ? "" : "connection: close\r\n");
  const lengthBytes = body instanceof Uint8Array ? body.length : body.lengthBytes;
  if (lengthBytes === undefined) return `${start}transfer-encoding: chunked\r\n\r\n`;
  return start +
    (hasRequestBody(method) ? `content-length: ${lengthBytes}\r\n\r\n` : "\r\n");
}

const startOf = remembered(
  (
    method: string,
    url: string,
    headers: readonly Header[],
    encodings: string,
    via: string,
    server: URL,
    relay: HttpProxy | null,
  ): string => {
    if (/^(?:connect|trac[ek])$/i.test(method)) throw new Error("Method is forbidden");
    const pathAt = server.href.length - 1;
    let target = url.slice(pathAt);
    if (!PLAIN_TARGET.test(target)) target = new URL(url).href.slice(pathAt).split("#")[0];
    if (relay !== null) target = server.origin + target;
    const lines = [`${method} ${target} HTTP/1.1\r\n`];
    for (const { 0: name, 1: value } of headers) {
      if (INVALID_IN_HEADER.test(value)) throw new Error("invalid header value");
      lines.push(`${name}: ${value}\r\n`);
    }
    lines.push(`via: ${via}\r\n`);
    for (const { 0: name, 1: value } of DEFAULTS) {
      if (headerValue(headers, name) === undefined) lines.push(`${name}: ${value}\r\n`);
    }
    lines.push(`accept-encoding: ${encodings}\r\nhost: ${server.host}\r\n`);
    if (relay !== null) lines.push(relay.authorization);
    return lines.join("");
  },
);
