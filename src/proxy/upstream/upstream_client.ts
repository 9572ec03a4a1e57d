// A worker's HTTP client for model servers.
import { remembered } from "../../bytes/memoized.ts";
import type { EventLoop } from "../../runtime/io/event_loop.ts";
import type { BodySource, Bytes } from "../messages/body_source.ts";
import type { Presence } from "../messages/presence.ts";
import { ProxyError } from "../messages/proxy_error.ts";
import type { AnswerSink, Exchange, Upstream, UpstreamRequest } from "./upstream.ts";
import { type ExchangeHost, UpstreamExchange } from "./upstream_exchange.ts";
import { UpstreamOrigin } from "./upstream_origin.ts";

export interface UpstreamOptions extends Omit<ExchangeHost, "via" | "running"> {
  /** The ID, the routes and the memory for `isAwaited()` are the same in all workers. */
  readonly id: string;
  readonly awaited: SharedArrayBuffer;
  readonly reusesConnections: boolean;
  /** Returns the native event loop, if it is to serve a new connection without TLS. */
  readonly loop?: () => EventLoop | null;
}

/** Each URL must belong to one of the routes. */
export class UpstreamClient implements Upstream {
  /** This server's entry in the Via header. */
  readonly via: string;
  readonly #host: ExchangeHost;
  readonly #origins = new Map<string, UpstreamOrigin>();
  #stopError: ProxyError | null = null;

  constructor(
    { id, routes, awaited, reusesConnections, loop = () => null, ...shared }: UpstreamOptions,
  ) {
    this.via = `1.1 mayfly-${id}`;
    this.#host = { via: this.via, routes, running: [], ...shared };
    for (const name of new Set(routes.map(({ url }) => originOf(url)))) {
      const counter = new Int32Array(awaited, 4 * this.#origins.size % awaited.byteLength, 1);
      const origin = new UpstreamOrigin(
        new URL(name),
        shared.sweep,
        counter,
        loop,
        reusesConnections,
      );
      this.#origins.set(name, origin);
    }
  }

  get running(): readonly UpstreamExchange[] {
    return this.#host.running;
  }

  get runningCount(): number {
    return this.#host.running.length;
  }

  /** The sockets of running requests, and the idle and closing ones. */
  get socketCount(): number {
    let count = this.runningCount;
    for (const { idle, closing } of this.#origins.values()) count += idle.length + closing.length;
    return count;
  }

  send(request: UpstreamRequest, body: Bytes | BodySource, sink: AnswerSink): Exchange {
    const { url, sender } = request;
    const origin = this.#origins.get(originOf(url))!;
    const exchange = new UpstreamExchange(this.#host, origin, request, body, sink);
    if (sender !== undefined && !exchange.isRepeatable) {
      sender.onLeft ??= this.#closeDedicated.bind(this, sender);
    }
    if (this.#stopError !== null) exchange.fail(this.#stopError);
    else exchange.send(origin.transport(exchange));
    return exchange;
  }

  isAwaited(url: string): boolean {
    return Atomics.load(this.#origins.get(originOf(url))!.awaited, 0) > 0;
  }

  /** Closes an idle connection, to free its file descriptor. Returns false if there is none. */
  closeIdle(): boolean {
    const oldest = this.#origins.values().find(({ idle }) => idle.length > 0)?.idle[0];
    oldest?.cancel();
    return oldest !== undefined;
  }

  /** Fails all running and later requests, and closes the idle connections. */
  stop(): void {
    this.#stopError = new ProxyError("stopping", "the server is shutting down");
    for (const exchange of this.#host.running.slice()) exchange.fail(this.#stopError);
    for (const origin of this.#origins.values()) origin.close();
  }

  #closeDedicated(sender: Presence): void {
    for (const origin of this.#origins.values()) origin.closeDedicated(sender);
  }
}

const originOf = remembered((url: string): string => /^\w+:\/\/[^/?]*/.exec(url)![0]);
