// Default TTLs, and the jitter that keeps many keys from expiring together.
//
// The result is stored and logged as an absolute time, so recovery reproduces it.
import type { Settings } from "../config/settings.ts";
import { PrefixTable } from "../config/prefix_table.ts";
import { isTableKey } from "../config/table_prefix.ts";
import type { TtlRule } from "../config/ttl_rules.ts";

export class TtlPolicy {
  readonly #rules: PrefixTable<TtlRule>;
  readonly #settings: Pick<Settings, "defaultTtlS" | "ttlJitterPercent">;
  readonly #random: () => number;

  /** `random` returns numbers in `[0, 1)`. */
  constructor(
    rules: readonly TtlRule[],
    settings: Pick<Settings, "defaultTtlS" | "ttlJitterPercent">,
    random: () => number = Math.random,
  ) {
    this.#rules = new PrefixTable(rules);
    this.#settings = settings;
    this.#random = random;
  }

  /** Whether a key that is stored without a TTL may get one. */
  get hasDefaults(): boolean {
    return !this.#rules.isEmpty || this.#settings.defaultTtlS !== 0;
  }

  /**
   * The expiry time for the key `bytes[start, end)` if it is stored now without a TTL. 0 means
   * never.
   */
  expiresAtMs(bytes: Uint8Array, start: number, end: number, nowMs: number): number {
    if (isTableKey(bytes, start, end)) return 0;
    const seconds = this.#rules.find(bytes, start, end)?.seconds ?? this.#settings.defaultTtlS;
    return seconds === 0 ? 0 : this.applyJitter(nowMs + seconds * 1000, nowMs);
  }

  /**
   * Shortens the remaining time by a random fraction, up to the jitter. The result is never later,
   * because clients may rely on the TTL, and never in the past.
   */
  applyJitter(expiresAtMs: number, nowMs: number): number {
    const percent = this.#settings.ttlJitterPercent;
    if (percent === 0 || expiresAtMs <= nowMs) return expiresAtMs;
    const leftMs = (expiresAtMs - nowMs) * (1 - this.#random() * percent / 100);
    return nowMs + Math.max(1, Math.round(leftMs));
  }
}
