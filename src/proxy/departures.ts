// Notices clients that leave while they wait for the headers of their response.
//
// The runtime reports that only if the request's body arrived together with its headers. Otherwise
// a hung call would seem to keep its client, and a cancelled one would run to its end. So the
// sockets of requests that wait for long are looked up, and polled.
import { forEachClient, isClosedByPeer } from "../runtime/io/tcp_states.ts";
import { boundLibc } from "../runtime/libc.ts";
import type { RemoteClient } from "../server/http/request_context.ts";
import { DEPARTURE_POLL_MS } from "./proxy_limits.ts";

/** A lookup scans all descriptors, so it is done only for requests of this age, and this often. */
const LOOKUP_MS = 500;

interface Waiting {
  readonly controller: AbortController;
  readonly client: RemoteClient;
  readonly sinceMs: number;
  /** Undefined before the lookup, and null if it has found no socket. */
  fd?: number | null;
}

export class Departures {
  readonly #port: number;
  readonly #waiting = new Map<Request, Waiting>();
  #timer: ReturnType<typeof setInterval> | undefined;
  #lookedUpAtMs = 0;

  constructor(port: number) {
    this.#port = port;
  }

  /** Whether every departure is noticed. That needs the C library. */
  get isReliable(): boolean {
    return boundLibc() !== null;
  }

  /** Returns a signal that aborts when the client leaves. Call `end()` once it has a response. */
  watch(request: Request, client: RemoteClient): AbortSignal {
    const controller = new AbortController();
    this.#waiting.set(request, { controller, client, sinceMs: performance.now() });
    this.#timer ??= setInterval(() => this.#poll(), DEPARTURE_POLL_MS);
    return controller.signal;
  }

  /** Stops polling for a request. Returns whether its client is known to have left. */
  end(request: Request): boolean {
    const hasLeft = this.#waiting.get(request)?.controller.signal.aborted === true;
    this.#waiting.delete(request);
    return hasLeft;
  }

  #poll(): void {
    const nowMs = performance.now(), all = [...this.#waiting.values()];
    if (all.length === 0) this.#timer = void clearInterval(this.#timer);
    const isDue = ({ fd, sinceMs }: Waiting) => fd === undefined && nowMs - sinceMs >= LOOKUP_MS;
    if (nowMs - this.#lookedUpAtMs >= LOOKUP_MS && all.some(isDue)) {
      const fds = new Map<string, number>();
      forEachClient(this.#port, (peer, fd) => fds.set(textOf(peer), fd));
      for (const each of all) each.fd ??= fds.get(textOf(each.client.remoteAddr)) ?? null;
      this.#lookedUpAtMs = nowMs;
    }
    for (const [{ signal }, { fd, controller }] of this.#waiting) {
      // The runtime's signal is costly, so a request that ends before a poll never creates it.
      signal.onabort ??= () => controller.abort();
      if (typeof fd === "number" && isClosedByPeer(fd)) controller.abort();
    }
  }
}

function textOf(address: Deno.Addr): string {
  return "hostname" in address ? `${address.hostname} ${address.port}` : "";
}
