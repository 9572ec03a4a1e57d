// Who may ask for what: the client's address, the name it used, the page it comes from, its password; knows no route.
import type { Config } from "../../config/config.ts";
import type { Services } from "../../commands/services.ts";
import { isLoopback } from "../../config/loopback.ts";
import type { Settings } from "../../config/settings.ts";
import { DEFAULT_USER } from "../../users/users.ts";
import { KEYS_PATH } from "./key_routes.ts";
import { problem } from "./problem.ts";
import { headerOf } from "../../runtime/request_parts.ts";

/** Methods that change nothing: a page of another origin may send them, it cannot read the answer. */
const SAFE_METHODS: ReadonlySet<string> = new Set(["GET", "HEAD", "OPTIONS"]);
/** What probes ask for without knowing the password; and the dashboard's page, which asks for it. */
const OPEN_PATHS: ReadonlySet<string> = new Set(["/healthz", "/readyz", "/"]);
/** The page's files: the program alone, no number and no data. */
const OPEN_FOLDER = "/dashboard/";
/** Where clients of WebSocket ask for an upgrade: no preflight comes before it. */
export const SOCKET_PATH = "/ws";
const PREFLIGHT_SECONDS = "600";
const ALLOWED_HEADERS = "authorization, content-type, if-match, if-none-match, mayfly-consistency";
const EXPOSED_HEADERS = "etag, mayfly-ttl, mayfly-pttl, mayfly-state, mayfly-lease";
/** A name that a browser cannot have been led to by another site's DNS. */
const ADDRESS_OR_LOCAL = /^(?:\d+\.\d+\.\d+\.\d+|\[[0-9a-f:.]+\]|(?:[a-z0-9-]+\.)*localhost)$/i;
/** What may stand in a URL before its path, with or without a port. */
const HOST = /^(?:\[[^\s[\]]+\]|[^\s:@[\]]+)(?::(\d*))?$/;
const PORT_MAX = 65_535;
const encoder = new TextEncoder();

type GuardConfig = Pick<
  Config,
  "httpOrigins" | "listensBeyondLoopback" | "hosts"
>;
type GuardServices =
  & Pick<Services, "users" | "wrongPassword">
  & { readonly settings: Pick<Settings, "isProtected"> };

export class RequestGuard {
  /** Whether pages of other origins are served at all. */
  readonly hasOrigins: boolean;
  /** Whether for requests that change nothing the name in their URL is all that matters. */
  isOpen = false;
  /** Whether there is but one user, who needs no password and may do everything. */
  isForAll = false;
  readonly #config: GuardConfig;
  readonly #services: GuardServices;
  /** Without a password and in protected mode, only for clients of this machine. */
  #isLocalOnly = false;
  #isProtected: boolean;
  #usersVersion = -1;
  /** Beginning of the last URL whose host was found to be one: nearly all are the same; at first no URL begins so. */
  #soundStart = " ";
  /** Beginning of the last URL whose name was allowed. */
  #allowedStart = "";

  constructor(config: GuardConfig, services: GuardServices) {
    this.#config = config;
    this.#services = services;
    this.hasOrigins = config.httpOrigins.length > 0;
    this.#isProtected = services.settings.isProtected;
    this.#judge();
  }

  /** Follows CONFIG SET protected-mode and ACL; true if what was let go on before may have to be refused. */
  isChanged(): boolean {
    const { settings: { isProtected }, users } = this.#services;
    if (isProtected === this.#isProtected && users.version === this.#usersVersion) return false;
    this.#isProtected = isProtected;
    this.#judge();
    return true;
  }

  #judge(): void {
    const { users } = this.#services;
    this.#usersVersion = users.version;
    this.isForAll = users.isOpen && users.all.length === 1 &&
      users.rightsOf(DEFAULT_USER) === null;
    this.#isLocalOnly = this.#isProtected && users.isOpen;
    this.isOpen = this.isForAll && !this.hasOrigins &&
      !(this.#isLocalOnly && this.#config.listensBeyondLoopback);
  }

  /**
   * Null if the request may go on, else its answer. The path begins at `pathStart` of its URL; `remoteHost` gives
   * the client's address.
   */
  refusal(
    request: Request,
    url: string,
    pathStart: number,
    remoteHost: () => string,
  ): Response | null {
    const { method } = request;
    if (this.#isLocalOnly && !this.#isLocal(url, remoteHost)) {
      return this.#config.listensBeyondLoopback && !isLoopback(remoteHost())
        ? problem("protected-mode", "set a password, or start with --protected-mode no")
        : problem(
          "host-refused",
          "without a password, the Host header must be an IP address, localhost or a name from --host, " +
            "to prevent DNS rebinding; set a password, or start with --protected-mode no",
        );
    }
    if (!url.startsWith(this.#soundStart) && !this.#isSound(url, pathStart)) {
      return problem("bad-request", "the Host header is missing or invalid");
    }
    // Headers cost as much as a look-up: they are looked at where they can matter.
    const isSocket = url.startsWith(SOCKET_PATH, pathStart);
    const isSafe = method === "GET" ? !takesLease(url, pathStart) : SAFE_METHODS.has(method);
    if (isSocket || !isSafe) {
      const refused = this.#foreignPage(request);
      if (refused !== null) return refused;
    }
    if (method === "OPTIONS" && headerOf(request, "access-control-request-method") !== null) {
      return this.#preflight(request);
    }
    if (this.isForAll) return null;
    if (OPEN_PATHS.has(pathOf(url)) || url.startsWith(OPEN_FOLDER, pathStart)) return null;
    // A browser cannot give a password with this one: it may send AUTH as its first message.
    if (isSocket && pathOf(url) === SOCKET_PATH) return null;
    return this.userOf(request) !== null ? null : problem(
      "unauthorized",
      "send the default user's password as a Bearer token, or use Basic authentication",
    );
  }

  /** For a request without the right password: what its answer has to wait for if it brought a wrong one, else null. */
  brake(request: Request): Promise<void> | null {
    return headerOf(request, "authorization") !== null ? this.#services.wrongPassword() : null;
  }

  /** The user whose password the request brings, or who needs none; null: it brings a wrong one, or lacks one. */
  userOf(request: Request): string | null {
    const { users } = this.#services;
    if (this.isForAll) return DEFAULT_USER;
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
    const colon = pair.indexOf(58);
    if (colon < 0) return null;
    const name = new TextDecoder().decode(pair.subarray(0, colon));
    return users.isPassword(name, pair.subarray(colon + 1)) ? name : null;
  }

  /** Lets pages of the allowed origins read the answer. */
  withOrigin(request: Request, response: Response): Response {
    const origin = headerOf(request, "origin");
    // Also without an origin: a cache could give that answer to a page of one.
    response.headers.append("vary", "origin");
    if (origin === null || !this.#isAllowed(origin)) return response;
    response.headers.set("access-control-allow-origin", origin);
    response.headers.set("access-control-expose-headers", EXPOSED_HEADERS);
    return response;
  }

  /** Whether the host is one, as it came in the request's header or target. */
  #isSound(url: string, pathStart: number): boolean {
    const found = HOST.exec(hostOf(url));
    if (found === null || Number(found[1] ?? 0) > PORT_MAX) return false;
    if (pathStart > 0) this.#soundStart = url.slice(0, pathStart + 1);
    return true;
  }

  #isLocal(url: string, remoteHost: () => string): boolean {
    if (this.#config.listensBeyondLoopback && !isLoopback(remoteHost())) return false;
    if (this.#allowedStart !== "" && url.startsWith(this.#allowedStart)) return true;
    const host = hostOf(url).replace(/:\d*$/, "");
    if (!ADDRESS_OR_LOCAL.test(host) && !this.#config.hosts.includes(host)) return false;
    this.#allowedStart = url.slice(0, url.indexOf("/", url.indexOf("://") + 3) + 1);
    return true;
  }

  #foreignPage(request: Request): Response | null {
    const origin = headerOf(request, "origin");
    if (origin !== null) {
      const isOwn = /^https?:\/\//.test(origin) &&
        hostOf(`${origin}/`).toLowerCase() === hostOf(request.url).toLowerCase();
      if (isOwn || this.#isAllowed(origin)) return null;
      return problem("origin-refused", "add the origin to --http-cors");
    }
    const site = headerOf(request, "sec-fetch-site");
    return site === null || site === "same-origin" || site === "none"
      ? null
      : problem("origin-refused", `sec-fetch-site is ${site.slice(0, 20)}`);
  }

  #isAllowed(origin: string): boolean {
    const { httpOrigins } = this.#config;
    return httpOrigins.includes("*") || httpOrigins.includes(origin);
  }

  #preflight(request: Request): Response {
    if (!this.#isAllowed(headerOf(request, "origin") ?? "")) {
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

/** Whether a GET keeps other clients from computing a value, which is no more a page's business than a change. */
function takesLease(url: string, pathStart: number): boolean {
  if (!url.startsWith(KEYS_PATH, pathStart)) return false;
  const query = url.indexOf("?", pathStart);
  return query >= 0 && new URLSearchParams(url.slice(query + 1)).has("lease");
}

/** `127.0.0.1:7171`, with the port as it was given. */
export function hostOf(url: string): string {
  const start = url.indexOf("://") + 3, end = url.indexOf("/", start);
  return end < 0 ? url.slice(start) : url.slice(start, end);
}

/** Everything from the first slash behind the host to the query. */
export function pathOf(url: string): string {
  const start = url.indexOf("/", url.indexOf("://") + 3);
  if (start < 0) return "/";
  const end = url.indexOf("?", start);
  return end < 0 ? url.slice(start) : url.slice(start, end);
}

/** Of a header: characters up to U+00FF are bytes already, as a client sent them in UTF-8. */
function bytesOf(text: string): Uint8Array {
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) > 255) return encoder.encode(text);
  return Uint8Array.from(text, (char) => char.charCodeAt(0));
}
