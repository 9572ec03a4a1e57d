// The request line and headers for a model server, which equal those that `fetch` sends.
import { headerValue } from "../proxy_headers.ts";
import type { TransportUser } from "./transport.ts";

const DEFAULTS = [["accept", "*/*"], ["accept-language", "*"], ["user-agent", navigator.userAgent]];
/** Matches the targets that need no normalization. */
const PLAIN_TARGET = /^\/[\w/:?=&-]*$/;
const INVALID_IN_HEADER = /[^\t -~\x80-\xff]/;

export function hasRequestBody(method: string): boolean {
  return method !== "GET" && method !== "HEAD";
}

/** Returns the head as Latin-1 text. Throws if the request must not be sent. */
export function requestHead({ request, body, via }: TransportUser, server: URL): string {
  const { method, url, headers } = request;
  if (/^(?:connect|trac[ek])$/i.test(method)) throw new Error("Method is forbidden");
  const isWhole = body instanceof Uint8Array, pathAt = server.href.length - 1;
  let target = url.slice(pathAt);
  if (!PLAIN_TARGET.test(target)) target = new URL(url).href.slice(pathAt).split("#")[0];
  let text = `${method} ${target} HTTP/1.1\r\n`;
  if (isWhole && hasRequestBody(method)) text += `content-length: ${body.length}\r\n`;
  for (const { 0: name, 1: value } of headers) {
    if (INVALID_IN_HEADER.test(value)) throw new Error("invalid header value");
    text += `${name}: ${value}\r\n`;
  }
  text += `via: ${via}\r\n`;
  for (const { 0: name, 1: value } of DEFAULTS) {
    if (headerValue(headers, name) === undefined) text += `${name}: ${value}\r\n`;
  }
  const encodings = headerValue(headers, "range") === undefined ? "gzip,br" : "identity";
  text += `accept-encoding: ${encodings}\r\nhost: ${server.host}\r\n`;
  return text + (isWhole ? "\r\n" : "transfer-encoding: chunked\r\n\r\n");
}
