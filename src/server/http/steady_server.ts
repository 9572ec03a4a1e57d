// One address that HTTP is served on for as long as the worker runs; knows no route.
//
// The runtime's server ends by itself where it cannot accept, for want of open files for instance. Connections that it
// has accepted live on, also those whose clients have vanished without a word, of which the runtime tells nothing. So a
// server is retired where files run out: its answers ask to close the connection, and those that brought no request for
// a while are closed with it.
import {
  HTTP_LISTEN_PAUSE_MS_MAX,
  HTTP_LISTEN_PAUSE_MS_MIN,
  HTTP_RETIRED_SWEEPS_MAX,
} from "../../limits.ts";

type Server = Pick<Deno.HttpServer, "finished" | "shutdown">;

/** What one of the runtime's servers and its handler tell each other. */
export interface Service {
  /** Answers are to close their connection. */
  isRetired: boolean;
}

interface Retired {
  readonly server: Server;
  sweeps: number;
}

export class SteadyServer {
  readonly #serve: (service: Service) => Server;
  readonly #log: (text: string) => void;
  /** The one that listens, retired or not; null while the next waits for its time. */
  #current: { readonly server: Server; readonly service: Service } | null = null;
  readonly #retired = new Set<Retired>();
  #pauseMs = HTTP_LISTEN_PAUSE_MS_MIN;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isStopping = false;

  /** `serve` begins to listen, or throws; the first time that is thrown on. */
  constructor(serve: (service: Service) => Server, log: (text: string) => void) {
    this.#serve = serve;
    this.#log = log;
    this.#listen();
  }

  /** Accepts nobody any more; resolves once all that is in flight is answered. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    clearTimeout(this.#timer);
    const servers = new Set([...this.#retired].map(({ server }) => server));
    if (this.#current !== null) servers.add(this.#current.server);
    // One that has failed may fail here again: there is nothing left to be ended then.
    await Promise.allSettled([...servers].map((server) => server.shutdown()));
  }

  /** Another one takes its place: answers ask to close the connection, but it listens until `stop()`. */
  retire(): void {
    if (this.#current !== null) this.#current.service.isRetired = true;
  }

  /** Files have run out elsewhere: the one that listens is retired, too, and another will take its place. */
  renew(): void {
    if (this.#current === null || this.#current.service.isRetired) return;
    this.#retire(this.#current.server, this.#current.service);
  }

  /** Called once a second: closes the connections of those that were retired long enough ago. */
  sweep(): void {
    for (const retired of this.#retired) {
      if (++retired.sweeps < HTTP_RETIRED_SWEEPS_MAX) continue;
      this.#retired.delete(retired);
      retired.server.shutdown().catch(() => {});
    }
  }

  #retire(server: Server, service: Service): void {
    service.isRetired = true;
    this.#retired.add({ server, sweeps: 0 });
  }

  #listen(): void {
    const service = { isRetired: false }, server = this.#serve(service);
    const beganAtMs = performance.now();
    this.#current = { server, service };
    const ended = (why: string) => {
      if (performance.now() - beganAtMs > HTTP_LISTEN_PAUSE_MS_MAX) {
        this.#pauseMs = HTTP_LISTEN_PAUSE_MS_MIN;
      }
      this.#current = null;
      if (!service.isRetired) this.#retire(server, service);
      this.#listenLater(why);
    };
    server.finished.then(() => ended("the runtime closed it"), ({ message }) => ended(message));
  }

  #listenLater(why: string): void {
    if (this.#isStopping) return;
    const pauseMs = this.#pauseMs;
    this.#pauseMs = Math.min(HTTP_LISTEN_PAUSE_MS_MAX, pauseMs * 2);
    this.#log(`HTTP listener closed: ${why}; retrying in ${pauseMs} ms`);
    this.#timer = setTimeout(() => {
      try {
        this.#listen();
        this.#log("HTTP listener reopened");
      } catch (error) {
        this.#listenLater((error as Error).message);
      }
    }, pauseMs);
  }
}
