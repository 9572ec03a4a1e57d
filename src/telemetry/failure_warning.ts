// One worker's part in the warning about an upstream's failures, which all workers give together.

const WARNED_AT_MS = 0;
const UNREPORTED = 1;

export class FailureWarning {
  /** The description of this worker's latest failure. */
  text: string = "";
  isScheduled: boolean = false;
  readonly #words: BigInt64Array;
  /** The time of the last warning before this worker's latest failure. */
  #priorWarningAtMs = 0n;

  constructor(words: BigInt64Array) {
    this.#words = words;
  }

  addUnreportedFailure(): void {
    Atomics.add(this.#words, UNREPORTED, 1n);
    this.#priorWarningAtMs = Atomics.load(this.#words, WARNED_AT_MS);
  }

  /**
   * Claims the next warning for this worker. Returns the failures of all workers since the last
   * one, or the time left if that was less than `intervalMs` ago.
   */
  claimWarning(nowMs: number, intervalMs: number): { count: number } | { waitMs: number } {
    const words = this.#words;
    const lastMs = Atomics.load(words, WARNED_AT_MS);
    if (Atomics.load(words, UNREPORTED) === 0n) return { count: 0 };
    // A later warning has covered this worker's failures, so it would name an outdated cause.
    if (lastMs !== this.#priorWarningAtMs) return { count: 0 };
    const waitMs = Number(lastMs) + intervalMs - nowMs;
    if (waitMs > 0) return { waitMs };
    const seenMs = Atomics.compareExchange(words, WARNED_AT_MS, lastMs, BigInt(Math.floor(nowMs)));
    if (seenMs !== lastMs) return { waitMs: intervalMs };
    return { count: Number(Atomics.exchange(words, UNREPORTED, 0n)) };
  }
}
