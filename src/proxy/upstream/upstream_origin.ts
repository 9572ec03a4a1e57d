// One model server, as a worker sees it: the way to reach it, and its idle connections.
import { isTracing } from "../../runtime/active_span.ts";
import type { Sweep } from "../sweep.ts";
import { FetchRoute, FetchTransport } from "./fetch_transport.ts";
import { forwardProxyOf } from "./forward_proxy.ts";
import type { Transport } from "./transport.ts";
import { type ConnectionPool, UpstreamConnection } from "./upstream_connection.ts";

export class UpstreamOrigin implements ConnectionPool {
  readonly idle: UpstreamConnection[] = [];
  readonly name: string;
  isClosed = false;
  readonly #fetchRoute: FetchRoute | null = null;

  /** `awaited[0]` counts the requests of all workers that await the first byte of a body. */
  constructor(readonly server: URL, readonly sweep: Sweep, readonly awaited: Int32Array) {
    this.name = server.origin;
    const proxy = forwardProxyOf(server);
    if (proxy === "" && !isTracing) return;
    const firstHop = proxy === null ? null : URL.parse(proxy || server);
    if (firstHop?.protocol.startsWith("socks")) firstHop.port ||= "1080";
    this.#fetchRoute = new FetchRoute(firstHop, () => sweep.nowMs());
  }

  /** Returns a transport. Only a request that may be sent again can risk a stale connection. */
  transport(mayResend: boolean): Transport {
    if (this.#fetchRoute !== null) return new FetchTransport(this.#fetchRoute, mayResend);
    return mayResend && this.idle.pop() || new UpstreamConnection(this, mayResend);
  }

  close(): void {
    this.isClosed = true;
    for (const connection of this.idle.splice(0)) connection.cancel();
  }
}
