// Throttling of failed authentication: counts wrong passwords and delays their replies.
import { PASSWORD_WAIT_MS_MAX, PASSWORD_WAIT_MS_MIN, PASSWORDS_PER_SECOND } from "../limits.ts";
import { COUNTER } from "../telemetry/metrics.ts";
import { sleep } from "../runtime/sleep.ts";

const FAILURE_INTERVAL_MS = 1000 / PASSWORDS_PER_SECOND;

/**
 * One per worker. Failures are answered at a fixed rate across all clients, so opening more
 * connections does not speed up guessing. A correct password is never delayed.
 */
export class AuthThrottle {
  #nextAtMs = 0;

  constructor(
    readonly counters: Float64Array,
    readonly readMs: () => number = () => performance.now(),
  ) {}

  /** Counts a wrong password. Returns the delay for its reply, in ms. */
  note(): number {
    this.counters[COUNTER.passwordFailures]++;
    const nowMs = this.readMs();
    this.#nextAtMs = Math.max(this.#nextAtMs + FAILURE_INTERVAL_MS, nowMs + PASSWORD_WAIT_MS_MIN);
    // Cap the stored time and not just the delay, so that delays return to normal soon after a
    // burst.
    this.#nextAtMs = Math.min(this.#nextAtMs, nowMs + PASSWORD_WAIT_MS_MAX);
    return this.#nextAtMs - nowMs;
  }

  /** Counts a wrong password, and resolves when it may be answered. */
  wait(): Promise<void> {
    const ms = this.note();
    return sleep(ms);
  }
}
