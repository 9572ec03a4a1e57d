// Decides who may use the proxy. The proxy has no password, so the rules of protected mode apply
// even if the server has one.
import type { Config } from "../config/config.ts";
import type { Settings } from "../config/settings.ts";
import {
  hostOf,
  isAllowedOrigin,
  isLocalClient,
  isLocalName,
  originRefusal,
} from "../server/http/client_checks.ts";
import type { RemoteClient } from "../server/http/request_context.ts";
import { ProxyError } from "./proxy_error.ts";
import { type Header, headerValue } from "./proxy_headers.ts";

const PREFLIGHT_SECONDS = "600";
const REMEDY = "the proxy has no password, so start mayfly with --protected-mode no to allow it";

export class ProxyGuard {
  readonly #config: Config;
  readonly #settings: Pick<Settings, "isProtected">;

  constructor(config: Config, settings: Pick<Settings, "isProtected">) {
    this.#config = config;
    this.#settings = settings;
  }

  /** Throws if the request is refused. */
  check(request: Request, client: RemoteClient): void {
    const config = this.#config;
    if (this.#settings.isProtected) {
      if (config.listensBeyondLoopback && !isLocalClient(client)) {
        throw new ProxyError("forbidden", `the client is on another machine; ${REMEDY}`);
      }
      if (!isLocalName(hostOf(request.url), config.hosts)) {
        const problem = "the Host header is not an IP address, localhost or a name from --host";
        throw new ProxyError("forbidden", `${problem}; ${REMEDY}`);
      }
    }
    const refusal = originRefusal(request, config.httpOrigins);
    if (refusal !== null) throw new ProxyError("forbidden", `foreign web page: ${refusal}`);
  }

  /** Answers a browser's preflight request, which `check()` has accepted. Null for any other. */
  preflight(method: string, headers: readonly Header[]): Response | null {
    if (method !== "OPTIONS") return null;
    const wanted = headerValue(headers, "access-control-request-method");
    if (wanted === undefined) return null;
    return new Response(null, {
      status: 204,
      headers: {
        "access-control-allow-methods": wanted,
        "access-control-allow-headers": headerValue(headers, "access-control-request-headers") ??
          "",
        "access-control-max-age": PREFLIGHT_SECONDS,
      },
    });
  }

  /** Lets a page of an allowed origin read the response. */
  withOrigin(request: Request, response: Response): Response {
    const { httpOrigins } = this.#config;
    const origin = httpOrigins.length === 0 ? null : request.headers.get("origin");
    if (origin === null || !isAllowedOrigin(origin, httpOrigins)) return response;
    response.headers.set("access-control-allow-origin", origin);
    response.headers.set("access-control-expose-headers", "*");
    response.headers.append("vary", "origin");
    return response;
  }
}
