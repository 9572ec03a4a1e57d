// Tells when a NATS server is to be left for another: it is cut off from the other servers, and nothing comes of what it is
// asked. It may not know that itself: who led the log before goes on answering questions about it for a while, so only
// records count. It knows no connection.
import { LOG_SERVER_MS } from "../../limits.ts";

export class ServerWatch {
  readonly #leave: () => void;
  /** When the first request was sent of which nothing has come; null: there was none since the last record. */
  #silentSinceMs: number | null = null;

  constructor(leave: () => void) {
    this.#leave = leave;
  }

  /** The log has taken a record, or sent one. */
  hear(): void {
    this.#silentSinceMs = null;
  }

  /** A request that was sent at that time had no answer. */
  miss(sentAtMs: number, nowMs: number): void {
    this.#silentSinceMs ??= sentAtMs;
    if (nowMs - this.#silentSinceMs < LOG_SERVER_MS) return;
    // The next one has as long.
    this.#silentSinceMs = null;
    this.#leave();
  }
}
