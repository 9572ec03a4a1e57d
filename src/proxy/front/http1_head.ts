// The meaning of an HTTP/1 request's head: its URL, the length of its body, and what it expects.
import { isUtf8 } from "node:buffer";
import { latin1Bytes } from "../../bytes/latin1.ts";
import { utf8Text } from "../../runtime/byte_text.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import {
  forwardedHeaders,
  type Header,
  offeredEncodings,
  without,
} from "../messages/proxy_headers.ts";
import type { RequestHead } from "./client_exchange.ts";

/** A head whose syntax llhttp has accepted. Its texts have one character per byte. */
interface ParsedHead {
  readonly method: string;
  readonly target: string;
  readonly protocol: string;
  readonly lines: readonly Header[];
  readonly keepsAlive: boolean;
}

export interface Http1Head extends RequestHead {
  readonly version: "1.0" | "1.1";
  readonly keepsAlive: boolean;
  readonly expectsContinue: boolean;
  /** The Accept-Encoding for the upstream. */
  readonly encodings: string;
}

export interface ListenerOrigin {
  readonly scheme: "http" | "https";
  /** The host and port of a request without a Host header. */
  readonly host: string;
}

/** A host is ASCII, and must not reach into the path or query. */
const NOT_IN_HOST = /[/\\?#\x80-\xff]/;
const ABSOLUTE_URL = /^https?:\/\/[^/?#]+(\/|$)/i;
const NOT_ASCII = /[\x80-\xff]/;

/** Throws a `ProxyError` if another server might read the head differently. */
export function http1Head(parsed: ParsedHead, origin: ListenerOrigin): Http1Head {
  const { method, protocol, lines, keepsAlive } = parsed;
  const version = protocol === "HTTP/1.1" ? "1.1" : "1.0";
  if (version === "1.0" && protocol !== "HTTP/1.0") refuse("is neither HTTP/1.1 nor HTTP/1.0");
  if (method === "CONNECT") {
    refuse("is a CONNECT: use the proxy as the base URL, not as HTTPS_PROXY");
  }
  let host: string | undefined;
  let lengthBytes = 0;
  let framingCount = 0;
  let cookieCount = 0;
  let expectsContinue = false;
  for (const { 0: name, 1: value } of lines) {
    if (name === "host") {
      if (host !== undefined || NOT_IN_HOST.test(value)) refuse("has a repeated or invalid Host");
      host = value;
    } else if (name === "content-length") {
      lengthBytes = Number(value);
      framingCount++;
    } else if (name === "transfer-encoding") {
      if (version === "1.0") refuse("has a Transfer-Encoding, which needs HTTP/1.1");
      if (value.toLowerCase() !== "chunked") refuse("has a Transfer-Encoding other than chunked");
      lengthBytes = -1;
      framingCount++;
    } else if (name === "cookie") cookieCount++;
    else if (name === "expect") expectsContinue = value.toLowerCase() === "100-continue";
  }
  if (framingCount > 1) refuse("has more than one Content-Length or Transfer-Encoding");
  if (!Number.isSafeInteger(lengthBytes)) refuse("has a Content-Length that is too large");
  return {
    method,
    url: urlOf(parsed.target, origin.scheme, host || origin.host),
    lines,
    forwarded: forwardedHeaders(cookieCount > 1 ? withJoinedCookies(lines) : lines),
    lengthBytes,
    version,
    keepsAlive,
    expectsContinue: expectsContinue && version === "1.1",
    encodings: offeredEncodings(lines),
  };
}

function urlOf(target: string, scheme: string, host: string): string {
  if (NOT_ASCII.test(target)) {
    const bytes = latin1Bytes(target);
    if (!isUtf8(bytes)) refuse("has a URL that is not UTF-8");
    target = utf8Text(bytes, 0, bytes.length);
  }
  if (target[0] === "/") return `${scheme}://${host}${target}`;
  if (target === "*") return `${scheme}://${host}/*`;
  const parts = ABSOLUTE_URL.exec(target) ?? refuse("has neither a path nor an HTTP URL");
  return parts[1] === "" ? `${target}/` : target;
}

function withJoinedCookies(lines: readonly Header[]): Header[] {
  const cookies = lines.filter(([name]) => name === "cookie").map(([, value]) => value);
  return [...without(lines, "cookie"), ["cookie", cookies.join("; ")]];
}

function refuse(problem: string): never {
  throw new ProxyError("invalid", `the request ${problem}`);
}
