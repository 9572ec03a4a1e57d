// The limit on the age of unsynced data under the fsync policy `interval`. Beyond it writes wait,
// because a crash would lose more data than the policy promises.
import { UNSYNCED_MS_MAX } from "../limits.ts";
import type { Ring } from "../wal/ring.ts";
import { FSYNC_INTERVAL } from "../wal/wal_state.ts";

/** One thread's view of that limit. */
export class SyncDeadline {
  readonly #ring: Ring;
  readonly #monotonicMs: () => number;
  /** The WAL thread's `unsyncedSinceMs` at the last measurement. */
  #reportedSinceMs: number = 0;
  /** The same moment on this thread's monotonic clock. */
  #sinceMs: number = 0;
  #measuredAtMs: number;
  /** The expiry clock's time at the last measurement. */
  #tickMs: number = 0;
  #isOverdue: boolean = false;

  constructor(ring: Ring, monotonicMs: () => number) {
    this.#ring = ring;
    this.#monotonicMs = monotonicMs;
    this.#measuredAtMs = monotonicMs();
  }

  /**
   * Returns whether writes must wait for a sync. `tickMs` is the expiry clock's time. It only saves
   * reading the monotonic clock for each write within a millisecond.
   */
  isOverdue(tickMs: number): boolean {
    const ring = this.#ring;
    if (ring.fsync !== FSYNC_INTERVAL) return false;
    if (
      this.#isOverdue || tickMs !== this.#tickMs ||
      ring.number("unsyncedSinceMs") !== this.#reportedSinceMs
    ) {
      this.#tickMs = tickMs;
      this.#measure();
    }
    return this.#isOverdue;
  }

  /** Returns true, once, if the sync that was last found overdue has ended since. */
  readonly hasCaughtUp = (): boolean => {
    if (!this.#isOverdue) return false;
    this.#measure();
    return !this.#isOverdue;
  };

  #measure(): void {
    const nowMs = this.#monotonicMs();
    const reportedMs = this.#ring.number("unsyncedSinceMs");
    if (reportedMs !== this.#reportedSinceMs) {
      // Threads disagree on the time if the system clock was set between their starts. A new value
      // was stored after the last measurement, which bounds the error.
      this.#sinceMs = Math.min(Math.max(reportedMs, this.#measuredAtMs), nowMs);
      this.#reportedSinceMs = reportedMs;
    }
    this.#measuredAtMs = nowMs;
    this.#isOverdue = reportedMs !== 0 &&
      nowMs - this.#sinceMs > UNSYNCED_MS_MAX + this.#ring.intervalMs;
  }
}
