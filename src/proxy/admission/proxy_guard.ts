// Decides who may use the proxy. Without `--proxy-password` the rules of protected mode apply, even
// if the server has a password of its own.
import { createHash, timingSafeEqual } from "node:crypto";
import { remembered } from "../../bytes/memoized.ts";
import type { Config } from "../../config/config.ts";
import type { Settings } from "../../config/settings.ts";
import {
  hostOf,
  isAllowedOrigin,
  isLocalClient,
  isLocalName,
  originRefusal,
} from "../../server/http/client_checks.ts";
import type { RemoteClient } from "../../server/http/request_context.ts";
import type { RequestHead } from "../front/client_exchange.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import { type Header, headerValue, joinedValue, without } from "../messages/proxy_headers.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";

const PREFLIGHT_SECONDS = "600";
const ALLOW_ORIGIN = "access-control-allow-origin";
const EXPOSE_HEADERS = "access-control-expose-headers";
const REMEDY = "set --proxy-password to allow it, or start mayfly with --protected-mode no";
const PASSWORD_HEADER = "x-mayfly-password";
/** Where the SDKs put an API key. Gemini's API also takes it as the query parameter `key`. */
const KEY_HEADERS: readonly string[] = ["authorization", "x-api-key", "api-key", "x-goog-api-key"];
const hasLocalName = remembered((url: string, ownNames: readonly string[]): boolean =>
  isLocalName(hostOf(url), ownNames)
);

export class ProxyGuard {
  readonly #config: Config;
  readonly #settings: Pick<Settings, "isProtected">;
  readonly #throttle: () => Promise<void>;
  readonly #passwordDigest: Uint8Array | null;

  constructor(
    config: Config,
    settings: Pick<Settings, "isProtected">,
    throttle: () => Promise<void>,
  ) {
    this.#config = config;
    this.#settings = settings;
    this.#throttle = throttle;
    this.#passwordDigest = config.proxyPassword === "" ? null : digestOf(config.proxyPassword);
  }

  /** Throws if the request is refused. */
  check({ url, lines }: RequestHead, client: RemoteClient): void {
    const config = this.#config;
    if (this.#settings.isProtected && this.#passwordDigest === null) {
      if (config.listensBeyondLoopback && !isLocalClient(client)) {
        throw new ProxyError("forbidden", `the client is on another machine; ${REMEDY}`);
      }
      if (!hasLocalName(url, config.hosts)) {
        const problem = "the Host header is not an IP address, localhost or a name from --host";
        throw new ProxyError("forbidden", `${problem}; ${REMEDY}`);
      }
    }
    const refusal = originRefusal(url, (name) => joinedValue(lines, name), config.httpOrigins);
    if (refusal !== null) throw new ProxyError("forbidden", `foreign web page: ${refusal}`);
  }

  /**
   * Returns the request without the proxy's password, so that it is neither forwarded nor hashed.
   * Returns null if the request lacks the password.
   */
  authenticate(request: UpstreamRequest): UpstreamRequest | null {
    const expected = this.#passwordDigest;
    if (expected === null && headerValue(request.headers, PASSWORD_HEADER) === undefined) {
      return request;
    }
    let hasPassword = false;
    const isPassword = (text: string) => {
      const isEqual = expected !== null && timingSafeEqual(digestOf(text), expected);
      hasPassword ||= isEqual;
      return isEqual;
    };
    const headers = request.headers.filter(([name, value]) => {
      if (name === PASSWORD_HEADER) return isPassword(value), false;
      return !KEY_HEADERS.includes(name) || !isPassword(value.replace(/^bearer +/i, ""));
    });
    if (expected === null) return { ...request, headers };
    const [path, ...rest] = request.url.split("?"), given = rest.join("?").split("&");
    const query = given.filter((pair) =>
      !pair.startsWith("key=") || !isPassword(new URLSearchParams(pair).get("key")!)
    );
    const url = query.length === given.length
      ? request.url
      : query.length === 0
      ? path
      : `${path}?${query.join("&")}`;
    return hasPassword ? { ...request, url, headers } : null;
  }

  /** Rejects a request that lacks the password. A wrong one is answered as late as a wrong AUTH. */
  async refuse({ url, headers }: UpstreamRequest): Promise<never> {
    const isGuess = /[?&]key=/.test(url) ||
      headers.some(([name]) => name === PASSWORD_HEADER || KEY_HEADERS.includes(name));
    if (isGuess) await this.#throttle();
    throw new ProxyError(
      "unauthorized",
      "the proxy's password is missing or wrong: send it as X-Mayfly-Password, or as the API key",
    );
  }

  /** Returns the headers that accept a browser's preflight request, or null for any other. */
  preflight(method: string, headers: readonly Header[]): Header[] | null {
    if (method !== "OPTIONS") return null;
    const wanted = headerValue(headers, "access-control-request-method");
    if (wanted === undefined) return null;
    return [
      ["access-control-allow-methods", wanted],
      [
        "access-control-allow-headers",
        headerValue(headers, "access-control-request-headers") ?? "",
      ],
      ["access-control-max-age", PREFLIGHT_SECONDS],
    ];
  }

  /** Lets a page of an allowed origin read the response. */
  withOrigin({ lines }: RequestHead, answer: ProxyAnswer): ProxyAnswer {
    const { httpOrigins } = this.#config;
    const origin = httpOrigins.length === 0 ? null : joinedValue(lines, "origin");
    if (origin === null || !isAllowedOrigin(origin, httpOrigins)) return answer;
    const headers = without(answer.headers, ALLOW_ORIGIN, EXPOSE_HEADERS);
    headers.push([ALLOW_ORIGIN, origin], [EXPOSE_HEADERS, "*"], ["vary", "origin"]);
    return { ...answer, headers };
  }
}

function digestOf(text: string): Uint8Array {
  return createHash("sha256").update(text).digest();
}
