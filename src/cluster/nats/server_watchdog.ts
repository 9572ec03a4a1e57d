// Moves a node away from a NATS server that is frozen, or partitioned from its peers.
//
// A silent log alone does not show which server has failed. During an election the node's own server
// may be healthy, and the next one frozen. So the watchdog probes all servers while requests fail,
// and moves to one that does better. A partitioned server may keep answering queries, so only
// appended or delivered records count as success.

/** The results of a probe, from worst to best. */
export const SERVER_SILENT = 0;
export const SERVER_ANSWERS = 1;
export const SERVER_HAS_LOG = 2;

/** Probing starts after this long, so that a primary can move before a replica claims its role. */
export const PROBE_AFTER_MS = 700;
/** Probing ends this long after the last failure. It exceeds the timeout of any request. */
const PROBE_UNTIL_MS = 2500;
/** If the probes do not explain the failures for this long, the connection itself is replaced. */
export const LOG_SERVER_MS = 5000;
/** An election explains them only for this long, since a distant server fails every probe. */
export const ELECTION_MS_MAX = 10_000;

export interface Survey {
  /** The result for the node's server. */
  readonly own: number;
  /** The best result, and its server. Among equals, that is not the node's server. */
  readonly best: number;
  readonly bestServer: string;
}

export interface WatchedServers {
  /** Probes all servers, which takes a fixed time. Requests have been failing for `silentMs`. */
  survey(silentMs: number): Promise<Survey>;
  /** Reconnects to the server, or to the next one if it is null. */
  moveTo(server: string | null): void;
}

export class ServerWatchdog {
  readonly #servers: WatchedServers;
  readonly #nowMs: () => number;
  /** When the first failed request since the last success was sent; null if there is none. */
  #silentSinceMs: number | null = null;
  #failedAtMs = -Infinity;
  #movedAtMs = -Infinity;
  #isProbing = false;

  constructor(servers: WatchedServers, nowMs: () => number = () => performance.now()) {
    this.#servers = servers;
    this.#nowMs = nowMs;
  }

  /** A record was appended or delivered. */
  recordSuccess(): void {
    this.#silentSinceMs = null;
  }

  /** The connection is new, so earlier failures and probes say nothing about its server. */
  recordMove(): void {
    this.#silentSinceMs = null;
    this.#movedAtMs = this.#nowMs();
  }

  /** A request sent at `sentAtMs` has failed. */
  recordFailure(sentAtMs: number): void {
    if (sentAtMs < this.#movedAtMs) return;
    if (sentAtMs - this.#failedAtMs > PROBE_UNTIL_MS) this.#silentSinceMs = null;
    this.#silentSinceMs ??= sentAtMs;
    this.#failedAtMs = this.#nowMs();
    if (this.#isProbing || this.#failedAtMs - this.#silentSinceMs < PROBE_AFTER_MS) return;
    this.#isProbing = true;
    void this.#probe(this.#silentSinceMs).finally(() => this.#isProbing = false);
  }

  async #probe(silentSinceMs: number): Promise<void> {
    let explainedAtMs = silentSinceMs;
    let lackedLog = false;
    while (this.#nowMs() - this.#failedAtMs < PROBE_UNTIL_MS) {
      const { own, best, bestServer } = await this.#servers.survey(this.#nowMs() - silentSinceMs);
      if (this.#silentSinceMs !== silentSinceMs) return;
      // The log has no leader, so no server would do better.
      if (best === SERVER_ANSWERS) {
        explainedAtMs = Math.min(this.#nowMs(), silentSinceMs + ELECTION_MS_MAX);
      }
      // A move loses the messages in flight, so a server that answers gets a second chance.
      const hasFailed = own < best && (lackedLog || own === SERVER_SILENT);
      if (hasFailed || this.#failedAtMs - explainedAtMs >= LOG_SERVER_MS) {
        this.recordMove();
        return this.#servers.moveTo(best === SERVER_SILENT ? null : bestServer);
      }
      lackedLog = own < SERVER_HAS_LOG;
    }
  }
}
