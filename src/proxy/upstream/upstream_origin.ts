// One model server, as a worker sees it: the way to reach it, and its idle connections.
import { isTracing } from "../../runtime/active_span.ts";
import type { EventLoop } from "../../runtime/io/event_loop.ts";
import { UNREPEATABLE_IDLE_MS_MAX } from "../proxy_limits.ts";
import type { Sweep } from "../sweep.ts";
import { FetchRoute, FetchTransport } from "./fetch_transport.ts";
import { forwardProxyOf } from "./forward_proxy.ts";
import type { Transport } from "./transport.ts";
import { type ConnectionPool, UpstreamConnection } from "./upstream_connection.ts";

export class UpstreamOrigin implements ConnectionPool {
  readonly idle: UpstreamConnection[] = [];
  readonly closing: UpstreamConnection[] = [];
  readonly name: string;
  keepsConnections = false;
  isClosed = false;
  readonly #fetchRoute: FetchRoute | null = null;

  /** `awaited[0]` counts the requests of all workers that await the first byte of a body. */
  constructor(
    readonly server: URL,
    readonly sweep: Sweep,
    readonly awaited: Int32Array,
    readonly loop: () => EventLoop | null,
  ) {
    this.name = server.origin;
    const proxy = forwardProxyOf(server);
    if (proxy === "" && !isTracing) return;
    this.#fetchRoute = new FetchRoute(server, proxy, () => sweep.nowMs());
  }

  /** Only a request that may be sent again can risk meeting the server's idle timeout. */
  transport(isRepeatable: boolean): Transport {
    if (this.#fetchRoute !== null) return new FetchTransport(this.#fetchRoute);
    const last = this.idle.pop();
    if (last === undefined) return this.newConnection();
    if (isRepeatable || last.idleMs <= UNREPEATABLE_IDLE_MS_MAX) return last;
    // A server with a thread per connection may have no thread for another.
    last.cancel();
    return this.newConnection();
  }

  newConnection(): Transport {
    return new UpstreamConnection(this);
  }

  close(): void {
    this.isClosed = true;
    for (const connection of [...this.idle, ...this.closing]) connection.cancel();
  }
}
