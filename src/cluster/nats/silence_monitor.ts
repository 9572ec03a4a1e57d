// Notices that a connection to NATS has fallen silent, as it does when its server freezes.
//
// A node receives at least its own heartbeats. Without this monitor, a replica would suspect its
// server only after seconds without a record, while the commands that it forwards are lost.
import { PROBE_AFTER_MS } from "./server_watchdog.ts";

export const SILENCE_CHECK_MS = 100;

export class SilenceMonitor {
  readonly #onSilence: (sinceMs: number) => void;
  #messageCount = -1;
  #heardAtMs = 0;
  /** Checks are counted, so that a stall of this thread is no silence. */
  #silentChecks = 0;

  constructor(onSilence: (sinceMs: number) => void) {
    this.#onSilence = onSilence;
  }

  /** Call every SILENCE_CHECK_MS, with the number of messages that the connection has received. */
  check(messageCount: number, nowMs: number): void {
    if (messageCount !== this.#messageCount) {
      this.#messageCount = messageCount;
      this.#heardAtMs = nowMs;
      this.#silentChecks = 0;
      return;
    }
    this.#silentChecks++;
    if (this.#silentChecks * SILENCE_CHECK_MS >= PROBE_AFTER_MS) this.#onSilence(this.#heardAtMs);
  }
}
