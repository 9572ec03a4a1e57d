// Detects a NATS server that is partitioned from its peers.
//
// Such a server may keep answering queries about a stream, so only appended or delivered records
// count as success.

/**
 * A node switches to another NATS server after this long without a reply. A shorter time would be
 * reached whenever the stream elects a new leader.
 */
export const LOG_SERVER_MS = 5000;

export class ServerWatchdog {
  readonly #reconnect: () => void;
  /** When the first failed request since the last success was sent; null if there is none. */
  #silentSinceMs: number | null = null;

  constructor(reconnect: () => void) {
    this.#reconnect = reconnect;
  }

  /** A record was appended or delivered. */
  recordSuccess(): void {
    this.#silentSinceMs = null;
  }

  /** A request sent at `sentAtMs` has failed. */
  recordFailure(sentAtMs: number, nowMs: number): void {
    this.#silentSinceMs ??= sentAtMs;
    if (nowMs - this.#silentSinceMs < LOG_SERVER_MS) return;
    // The next server gets the full time again.
    this.#silentSinceMs = null;
    this.#reconnect();
  }
}
