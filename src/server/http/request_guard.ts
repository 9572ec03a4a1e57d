// The checks that precede routing: the client's address, the Host header, the page's origin, and
// credentials.
import type { Config } from "../../config/config.ts";
import type { Services } from "../../commands/services.ts";
import type { Settings } from "../../config/settings.ts";
import { DEFAULT_USER } from "../../acl/users.ts";
import {
  hostOf,
  isAllowedOrigin,
  isLocalClient,
  isLocalName,
  originRefusal,
} from "./client_checks.ts";
import { KEY_ROUTE } from "./key_routes.ts";
import { problem } from "./problem.ts";
import type { RemoteClient } from "./request_context.ts";
import { headerOf } from "../../runtime/request_parts.ts";

/**
 * The methods that a page of another origin may send, because they change nothing and the page
 * cannot read the response.
 */
const SAFE_METHODS: ReadonlySet<string> = new Set(["GET", "HEAD", "OPTIONS"]);
/** The WebSocket route. No preflight precedes an upgrade, so its origin is always checked. */
export const SOCKET_PATH = "/ws";
/**
 * The proxy's readiness. The proxy has its own password and limits, so neither protected mode nor
 * the requests that wait for the store may fail its probe.
 */
export const PROXY_READY_PATH = "/readyz/proxy";
const PREFLIGHT_SECONDS = "600";
const ALLOWED_HEADERS = "authorization, content-type, if-match, if-none-match, mayfly-consistency";
const EXPOSED_HEADERS = "etag, mayfly-ttl, mayfly-pttl, mayfly-state, mayfly-lease";
/** A syntactically valid host, with an optional port. */
const HOST = /^(?:\[[^\s[\]]+\]|[^\s:@[\]]+)(?::(\d*))?$/;
const PORT_MAX = 65_535;
const COLON = 58;
/** A prefix that no URL has. */
const NO_URL = " ";
const encoder = new TextEncoder();
const decoder = new TextDecoder();

type GuardConfig = Pick<
  Config,
  "httpOrigins" | "listensBeyondLoopback" | "hosts"
>;
type GuardServices =
  & Pick<Services, "users" | "wrongPassword">
  & { readonly settings: Pick<Settings, "isProtected"> };

export class RequestGuard {
  readonly #config: GuardConfig;
  readonly #services: GuardServices;
  /** Whether there is only the default user, without a password or restrictions. */
  #isUnrestricted = false;
  /** Whether only local clients are served, as in protected mode without a password. */
  #isLocalOnly = false;
  #isProtected = false;
  #usersVersion = -1;
  /**
   * The start of the last URL whose host was accepted. Nearly all requests have the same prefix.
   */
  #acceptedUrlPrefix = NO_URL;

  constructor(config: GuardConfig, services: GuardServices) {
    this.#config = config;
    this.#services = services;
  }

  /**
   * Returns null if the request may proceed, and otherwise its response. `path` is as in the route
   * table.
   */
  refusal(
    request: Request,
    url: string,
    pathStart: number,
    path: string,
    client: RemoteClient,
  ): Response | null {
    this.#refreshSettings();
    if (this.#isLocalOnly && this.#config.listensBeyondLoopback && !isLocalClient(client)) {
      return problem("protected-mode", "set a password, or start with --protected-mode no");
    }
    if (!url.startsWith(this.#acceptedUrlPrefix)) {
      const refusal = this.#hostRefusal(hostOf(url));
      if (refusal !== null) return refusal;
      if (pathStart > 0) this.#acceptedUrlPrefix = url.slice(0, pathStart + 1);
    }
    // Reading a header costs as much as a key lookup, so headers are read only when needed.
    const { method } = request;
    const isSafe = method === "GET" ? !takesLease(url, path) : SAFE_METHODS.has(method);
    if (path === SOCKET_PATH || !isSafe) {
      const refusal = originRefusal(
        url,
        (name) => headerOf(request, name),
        this.#config.httpOrigins,
      );
      if (refusal !== null) return problem("origin-refused", refusal);
    }
    const isPreflight = method === "OPTIONS" &&
      headerOf(request, "access-control-request-method") !== null;
    return isPreflight ? this.#preflight(request) : null;
  }

  /**
   * Returns the request's user, or null if its credentials are wrong or missing. Call after
   * `refusal()`.
   */
  userOf(request: Request): string | null {
    const { users } = this.#services;
    if (this.#isUnrestricted) return DEFAULT_USER;
    const header = headerOf(request, "authorization") ?? "";
    if (header === "" && users.isOpen) return DEFAULT_USER;
    const space = header.indexOf(" ");
    const scheme = header.slice(0, space).toLowerCase(), rest = header.slice(space + 1).trim();
    if (scheme === "bearer") {
      return users.isPassword(DEFAULT_USER, bytesOf(rest)) ? DEFAULT_USER : null;
    }
    if (scheme !== "basic") return null;
    let pair: Uint8Array;
    try {
      pair = Uint8Array.fromBase64(rest);
    } catch {
      return null;
    }
    const colon = pair.indexOf(COLON);
    if (colon < 0) return null;
    const name = decoder.decode(pair.subarray(0, colon));
    return users.isPassword(name, pair.subarray(colon + 1)) ? name : null;
  }

  /**
   * Delays an unauthenticated request that had a wrong password. Returns null if it had no
   * password.
   */
  throttle(request: Request): Promise<void> | null {
    return headerOf(request, "authorization") !== null ? this.#services.wrongPassword() : null;
  }

  /** Adds the headers that let pages of the allowed origins read the response. */
  withOrigin(request: Request, response: Response): Response {
    if (this.#config.httpOrigins.length === 0 || response.status === 101) return response;
    const origin = headerOf(request, "origin");
    // Set Vary even if the request has no Origin header, or a cache could serve this response to a
    // request that has one.
    response.headers.append("vary", "origin");
    if (origin === null || !isAllowedOrigin(origin, this.#config.httpOrigins)) return response;
    response.headers.set("access-control-allow-origin", origin);
    response.headers.set("access-control-expose-headers", EXPOSED_HEADERS);
    return response;
  }

  /** Updates the cached checks after CONFIG SET protected-mode or a change of users. */
  #refreshSettings(): void {
    const { settings: { isProtected }, users } = this.#services;
    if (isProtected === this.#isProtected && users.version === this.#usersVersion) return;
    this.#isProtected = isProtected;
    this.#usersVersion = users.version;
    this.#isUnrestricted = users.isOpen && users.all.length === 1 &&
      users.permissionsOf(DEFAULT_USER) === null;
    this.#isLocalOnly = isProtected && users.isOpen;
    this.#acceptedUrlPrefix = NO_URL;
  }

  #hostRefusal(host: string): Response | null {
    if (this.#isLocalOnly && !isLocalName(host, this.#config.hosts)) {
      return problem(
        "host-refused",
        "without a password, the Host header must be an IP address, localhost or a name from --host, " +
          "to prevent DNS rebinding; set a password, or start with --protected-mode no",
      );
    }
    const found = HOST.exec(host);
    return found === null || Number(found[1] ?? 0) > PORT_MAX
      ? problem("bad-request", "the Host header is missing or invalid")
      : null;
  }

  #preflight(request: Request): Response {
    if (!isAllowedOrigin(headerOf(request, "origin") ?? "", this.#config.httpOrigins)) {
      return problem("origin-refused", "add the origin to --http-cors");
    }
    return new Response(null, {
      status: 204,
      headers: {
        "access-control-allow-methods": "GET, HEAD, PUT, POST, DELETE",
        "access-control-allow-headers": ALLOWED_HEADERS,
        "access-control-max-age": PREFLIGHT_SECONDS,
      },
    });
  }
}

/**
 * Whether a GET takes a lease. That keeps other clients from computing the value, so it counts as a
 * change.
 */
function takesLease(url: string, path: string): boolean {
  const query = path === KEY_ROUTE ? url.indexOf("?") : -1;
  return query >= 0 && new URLSearchParams(url.slice(query + 1)).has("lease");
}

/**
 * Returns the original bytes of a header value. The runtime decodes headers as Latin-1, so each
 * character up to U+00FF is one byte.
 */
function bytesOf(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) {
    if (text.charCodeAt(i) > 255) return encoder.encode(text);
    bytes[i] = text.charCodeAt(i);
  }
  return bytes;
}
