// Notices clients that leave while they wait for the headers of their response.
//
// The runtime reports that only if the request's body arrived together with its headers. Otherwise
// a hung call would seem to keep its client, and a cancelled one would run to its end. So the
// sockets of requests that wait for long are looked up, and polled.
import { forEachClient, isClosedByPeer } from "../runtime/io/tcp_states.ts";
import { boundLibc } from "../runtime/libc.ts";
import type { RemoteClient } from "../server/http/request_context.ts";
import { DEPARTURE_POLL_MS } from "./proxy_limits.ts";
import type { Swept } from "./sweep.ts";

/** A lookup scans all descriptors, so it is done only for requests of this age. */
const LOOKUP_MS = 500;

/** Whether a request's client still waits. */
export class Presence {
  hasLeft = false;
  /** Set by whatever serves the request at the moment. */
  onLeft: (() => void) | null = null;

  leave(): void {
    if (this.hasLeft) return;
    this.hasLeft = true;
    this.onLeft?.();
  }
}

/** The sockets of the proxy's clients. */
export class ClientSockets {
  readonly #fds = new Map<string, number>();
  #scannedAtMs = -Infinity;

  constructor(readonly port: number) {}

  /** Whether every departure is noticed. That needs the C library. */
  get isReliable(): boolean {
    return boundLibc() !== null;
  }

  /** Returns the descriptor of a client that has been connected since `sinceMs`, or null. */
  find({ remoteAddr }: RemoteClient, sinceMs: number, nowMs: number): number | null {
    if (this.#scannedAtMs < sinceMs) {
      this.#scannedAtMs = nowMs;
      this.#fds.clear();
      forEachClient(this.port, (peer, fd) => this.#fds.set(textOf(peer), fd));
    }
    return this.#fds.get(textOf(remoteAddr)) ?? null;
  }
}

/** A presence that polls its request while it is in the sweep. */
export class WatchedClient extends Presence implements Swept {
  sweepIndex = -1;
  #polledAtMs: number;
  /** Undefined before the lookup, and null if it has found no socket. */
  #fd: number | null | undefined;

  constructor(
    readonly sockets: ClientSockets,
    readonly request: Request,
    readonly remote: RemoteClient,
    readonly sinceMs: number,
  ) {
    super();
    this.#polledAtMs = sinceMs;
  }

  onSweep(nowMs: number): void {
    if (nowMs - this.#polledAtMs < DEPARTURE_POLL_MS) return;
    this.#polledAtMs = nowMs;
    if (this.#fd === undefined && nowMs - this.sinceMs >= LOOKUP_MS) {
      this.#fd = this.sockets.find(this.remote, this.sinceMs, nowMs);
    }
    // The runtime's signal is costly, so a request that ends before a poll never creates it.
    const { aborted } = this.request.signal;
    if (aborted || typeof this.#fd === "number" && isClosedByPeer(this.#fd)) this.leave();
  }
}

function textOf(address: Deno.Addr): string {
  return "hostname" in address ? `${address.hostname} ${address.port}` : "";
}
