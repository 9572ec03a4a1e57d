// An HTTP listener that is restarted whenever it fails.
//
// The runtime's server ends if it cannot accept, for example without free file descriptors. Its
// connections stay open, even those whose clients have vanished, and the runtime does not report
// them. So a server is retired when descriptors run out. Its responses then close their
// connections, and idle connections are closed after a while.
import {
  HTTP_LISTEN_PAUSE_MS_MAX,
  HTTP_LISTEN_PAUSE_MS_MIN,
  HTTP_RETIRED_SWEEPS_MAX,
} from "../../limits.ts";

type Server = Pick<Deno.HttpServer, "finished" | "shutdown">;

/** The state that a server shares with its handler. */
export interface ServerState {
  /** Whether responses must close their connection. */
  isRetired: boolean;
}

interface Retired {
  readonly server: Server;
  sweeps: number;
}

export class SteadyServer {
  readonly #serve: (service: ServerState) => Server;
  readonly #log: (text: string) => void;
  /** The listening server, which may be retired, or null during the pause before a restart. */
  #current: { readonly server: Server; readonly service: ServerState } | null = null;
  readonly #retired = new Set<Retired>();
  #pauseMs = HTTP_LISTEN_PAUSE_MS_MIN;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isStopping = false;

  /** `serve` starts listening or throws. The first failure is thrown to the caller. */
  constructor(
    serve: (service: ServerState) => Server,
    log: (text: string) => void,
  ) {
    this.#serve = serve;
    this.#log = log;
    this.#listen();
  }

  /** Stops accepting. Resolves when the requests in flight are answered. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    clearTimeout(this.#timer);
    const servers = new Set([...this.#retired].map(({ server }) => server));
    if (this.#current !== null) servers.add(this.#current.server);
    // A server that has failed may fail again here, with nothing left to stop.
    await Promise.allSettled([...servers].map((server) => server.shutdown()));
  }

  /** Makes responses close their connections, but keeps listening until `stop()`. */
  retire(): void {
    if (this.#current !== null) this.#current.service.isRetired = true;
  }

  /** Retires and replaces the listening server, because file descriptors have run out elsewhere. */
  renew(): void {
    if (this.#current === null || this.#current.service.isRetired) return;
    this.#retire(this.#current.server, this.#current.service);
  }

  /** Closes the connections of servers that were retired long enough ago. Call it once a second. */
  sweep(): void {
    for (const retired of this.#retired) {
      if (++retired.sweeps < HTTP_RETIRED_SWEEPS_MAX) continue;
      this.#retired.delete(retired);
      retired.server.shutdown().catch(() => {});
      // `finished` waits for the running answers, which may take minutes.
      if (retired.server === this.#current?.server) this.#listenLater("file descriptors are short");
    }
  }

  #retire(server: Server, service: ServerState): void {
    service.isRetired = true;
    this.#retired.add({ server, sweeps: 0 });
  }

  #listen(): void {
    const service = { isRetired: false }, server = this.#serve(service);
    const beganAtMs = performance.now();
    this.#current = { server, service };
    const ended = (why: string) => {
      if (this.#current?.server !== server) return;
      if (performance.now() - beganAtMs > HTTP_LISTEN_PAUSE_MS_MAX) {
        this.#pauseMs = HTTP_LISTEN_PAUSE_MS_MIN;
      }
      if (!service.isRetired) this.#retire(server, service);
      this.#listenLater(why);
    };
    server.finished.then(() => ended("the runtime closed it"), ({ message }) => ended(message));
  }

  #listenLater(why: string): void {
    this.#current = null;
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
