// The checks of a client's address, Host header and origin, for the HTTP API and the model proxy.
import { isLoopback } from "../../config/loopback.ts";
import type { RemoteClient } from "./request_context.ts";

/** Host names that DNS rebinding cannot produce. */
const ADDRESS_OR_LOCAL = /^(?:\d+\.\d+\.\d+\.\d+|\[[0-9a-f:.]+\]|(?:[a-z0-9-]+\.)*localhost)$/i;

export function isLocalClient({ remoteAddr }: RemoteClient): boolean {
  return "hostname" in remoteAddr && isLoopback(remoteAddr.hostname);
}

/** Whether a Host header has an address, localhost, or one of the names that the server binds. */
export function isLocalName(host: string, ownNames: readonly string[]): boolean {
  const name = host.replace(/:\d*$/, "");
  return ADDRESS_OR_LOCAL.test(name) || ownNames.includes(name);
}

/**
 * Returns the reason for refusing a request from a page whose origin is not allowed, or null.
 * `header` returns the request's value for a name.
 */
export function originRefusal(
  url: string,
  header: (name: string) => string | null,
  allowed: readonly string[],
): string | null {
  const origin = header("origin");
  if (origin !== null) {
    const isOwn = /^https?:\/\//.test(origin) &&
      hostOf(`${origin}/`).toLowerCase() === hostOf(url).toLowerCase();
    return isOwn || isAllowedOrigin(origin, allowed) ? null : "add the origin to --http-cors";
  }
  const site = header("sec-fetch-site");
  return site === null || site === "same-origin" || site === "none"
    ? null
    : `sec-fetch-site is ${site.slice(0, 20)}`;
}

export function isAllowedOrigin(origin: string, allowed: readonly string[]): boolean {
  return allowed.includes("*") || allowed.includes(origin);
}

/** Returns the host and port as the client sent them. */
export function hostOf(url: string): string {
  const start = url.indexOf("://") + 3, end = url.indexOf("/", start);
  return end < 0 ? url.slice(start) : url.slice(start, end);
}
