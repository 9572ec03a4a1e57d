// A client's HTTP/2 connection to the model proxy, which the runtime's own server serves.
//
// `node:http2` is no alternative: in Deno 2.9 it takes nearly twice the CPU and three times the
// memory, and large responses can crash the process.
//
// Unlike our HTTP/1 server, it does not answer `Expect: 100-continue`. Without TLS, a connection
// is relayed, and takes four file descriptors.
import { CONNECTION_SWEEP_MS, HTTP_STALL_MS_MAX } from "../../limits.ts";
import type { ConnectionServer, RequestHandlers } from "../../runtime/http_handlers.ts";
import { callInMicrotask } from "../../runtime/microtask_call.ts";
import { noteRuntimeWork } from "../../runtime/runtime_work.ts";
import { Presence } from "../messages/presence.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import type { ConnectionHost, FrontConnection } from "./front_connection.ts";
import { AnswerCut, type WebClient } from "./web_exchange.ts";

export class Http2Connection implements FrontConnection, RequestHandlers, WebClient {
  id = 0;
  readonly presence: Presence = new Presence();
  readonly #server: ConnectionServer;
  #openCount = 0;
  #idleMs = 0;
  #isRetired = false;

  /** Throws if `serve` does. */
  constructor(
    readonly host: ConnectionHost,
    readonly remoteAddr: Deno.Addr,
    serve: (handlers: RequestHandlers) => ConnectionServer,
  ) {
    this.#server = serve(this);
    void this.#server.finished.then(() => {
      this.presence.leave();
      host.remove(this);
    });
  }

  onRequest(request: Request): Response | Promise<Response> {
    noteRuntimeWork();
    this.#openCount++;
    this.#idleMs = 0;
    return callInMicrotask(() => this.host.handle(request, this));
  }

  onResponseEnd(): void {
    this.#openCount--;
  }

  onError(error: unknown): Response {
    if (!(error instanceof AnswerCut)) this.host.logError(error);
    const { status, headers, body } = ProxyError.of(error);
    return new Response(body, { status, headers });
  }

  sweep(idleMsMax: number): void {
    if (this.#openCount > 0) return;
    this.#idleMs += CONNECTION_SWEEP_MS;
    if (this.#isRetired && this.#idleMs > HTTP_STALL_MS_MAX) this.close();
    else if (this.#idleMs > idleMsMax) this.retire();
  }

  retire(): void {
    if (this.#isRetired) return;
    this.#isRetired = true;
    this.#idleMs = 0;
    this.#server.shutdown();
  }

  close(): void {
    this.#server.abort();
  }
}
