// Default TTLs, and the jitter that keeps many keys from expiring together.
//
// The result is stored and logged as an absolute time, so recovery reproduces it.
import type { Settings } from "../config/settings.ts";
import { type TtlRule, TtlRules } from "../config/ttl_rules.ts";

export class TtlPolicy {
  readonly #rules: TtlRules;
  readonly #hasRules: boolean;
  readonly #settings: Pick<Settings, "defaultTtlS" | "ttlJitterPercent">;
  readonly #random: () => number;

  /** `random` returns numbers in `[0, 1)`. */
  constructor(
    rules: readonly TtlRule[],
    settings: Pick<Settings, "defaultTtlS" | "ttlJitterPercent">,
    random: () => number = Math.random,
  ) {
    this.#rules = new TtlRules(rules);
    this.#hasRules = !this.#rules.isEmpty;
    this.#settings = settings;
    this.#random = random;
  }

  /** Whether a key that is stored without a TTL may get one. */
  get hasDefaults(): boolean {
    return this.#hasRules || this.#settings.defaultTtlS !== 0;
  }

  /** The expiry time for the key `bytes[start, end)` if it is stored now without a TTL. 0 means never. */
  expiresAtMs(bytes: Uint8Array, start: number, end: number, nowMs: number): number {
    let seconds = this.#hasRules ? this.#rules.secondsFor(bytes, start, end) : -1;
    if (seconds < 0) seconds = this.#settings.defaultTtlS;
    return seconds === 0 ? 0 : this.spread(nowMs + seconds * 1000, nowMs);
  }

  /**
   * Shortens the remaining time by a random fraction, up to the jitter. The result is never later, because clients may
   * rely on the TTL, and never in the past.
   */
  spread(expiresAtMs: number, nowMs: number): number {
    const percent = this.#settings.ttlJitterPercent;
    if (percent === 0 || expiresAtMs <= nowMs) return expiresAtMs;
    const leftMs = (expiresAtMs - nowMs) * (1 - this.#random() * percent / 100);
    return nowMs + Math.max(1, Math.round(leftMs));
  }
}
