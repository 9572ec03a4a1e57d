// A worker's HTTP handler with its own store, called without a socket.
import {
  RequestService,
  type RequestServiceOptions,
} from "../../../src/server/http/request_service.ts";
import type { Services } from "../../../src/commands/services.ts";
import type { Config } from "../../../src/config/config.ts";
import { CountedTurns } from "./counted_turns.ts";
import { usersText } from "../../../src/acl/initial_rules.ts";
import { createUsers, EnginePath } from "./engine_path.ts";
import { InputBudget } from "../../../src/server/input_budget.ts";

export interface HttpPathOptions {
  /** The worker to serve. The default is a new one, with `password` and `users`. */
  readonly path?: EnginePath;
  readonly password?: string;
  /** The text of an ACL file. */
  readonly users?: string | undefined;
  readonly config?: Partial<Config>;
  readonly remoteHost?: string;
  readonly server?: Partial<RequestServiceOptions>;
}

export class HttpPath {
  readonly services: Services;
  readonly path: EnginePath;
  readonly service: RequestService;
  readonly #remoteAddr: Deno.NetAddr;

  constructor(options: HttpPathOptions = {}) {
    this.path = options.path ?? new EnginePath();
    const { engine } = this.path, { services } = engine;
    const { password = "" } = options;
    if (options.path === undefined) {
      Object.assign(services, { users: createUsers(usersText(password, options.users ?? null)) });
    }
    this.services = { ...services, config: { ...services.config, ...options.config } };
    services.settings.isProtected = this.services.config.protectedMode;
    this.#remoteAddr = {
      transport: "tcp",
      hostname: options.remoteHost ?? "127.0.0.1",
      port: 50_000,
    };
    this.service = new RequestService({
      inputs: new InputBudget(() => services.settings.memoryPlan(services.config)),
      services: this.services,
      engine,
      counters: engine.metrics.counters,
      gate: null,
      turns: new CountedTurns(),
      notReadyReason: () => null,
      isSentAtOnce: false,
      log: (text) => {
        throw new Error(`logged: ${text}`);
      },
      logError: (error) => {
        throw error;
      },
      fail: (error) => {
        throw error;
      },
      ...options.server,
    });
  }

  /** The answer to a request for a path, or for a whole URL. */
  async request(pathOrUrl: string, init: RequestInit = {}): Promise<Response> {
    return await this.handle(pathOrUrl, init);
  }

  /** Like `request()`, but without a promise if the handler answers synchronously. */
  handle(pathOrUrl: string, init: RequestInit = {}): Response | Promise<Response> {
    const url = pathOrUrl.startsWith("/") ? `http://127.0.0.1:7171${pathOrUrl}` : pathOrUrl;
    return this.service.handle(new RawRequest(url, init), {
      remoteAddr: this.#remoteAddr,
    });
  }

  /** Posts a JSON body. */
  post(path: string, body: unknown, headers: Record<string, string> = {}): Promise<Response> {
    return this.request(path, {
      method: "POST",
      body: JSON.stringify(body),
      headers: { "content-type": "application/json", ...headers },
    });
  }
}

/** Keeps the URL as it was sent, because `Request` normalizes dots, brackets and case. */
class RawRequest extends Request {
  readonly #url: string;

  constructor(url: string, init: RequestInit) {
    super("http://127.0.0.1:7171/", init);
    this.#url = url;
    const { body } = init;
    const length = typeof body === "string"
      ? new TextEncoder().encode(body).length
      : body instanceof Uint8Array
      ? body.length
      : -1;
    if (length >= 0) this.headers.set("content-length", String(length));
  }

  override get url(): string {
    return this.#url;
  }
}
