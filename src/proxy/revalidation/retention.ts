// How long entries are kept, and from what age they need a warranty.
import { latin1Bytes } from "../../bytes/latin1.ts";
import { memoized } from "../../bytes/memoized.ts";
import type { Config } from "../../config/config.ts";
import { PrefixTable } from "../../config/prefix_table.ts";
import {
  ANSWER_TTL_MS,
  REVALIDATE_MS,
  TOLERANCE_PERCENT,
  VECTOR_REVALIDATE_MS,
  VECTOR_TTL_MS,
} from "../../config/proxy_settings.ts";
import { type Api, embeds } from "../apis/api.ts";
import { isSampled, type ParsedBody, type RequestKind } from "../apis/request_kind.ts";
import { prefixOf } from "../keys/cache_key.ts";
import type { CacheDirectives } from "../messages/proxy_headers.ts";
import { acceptsOldAnswer } from "../policy/request_policy.ts";

export class Retention {
  /** The largest distance between matching vectors, as a fraction of their length. */
  readonly tolerance: number;
  /** Whether a model's noise may widen that. */
  readonly allowsForNoise: boolean;
  readonly #ttlMs: number | null;
  readonly #revalidateMs: number | null;
  readonly #staleMs: number;
  readonly #ruleTtlMs: (model: string) => number | null;

  constructor(config: Config) {
    const { proxyTtlMs, proxyRevalidateMs, proxyTolerancePercent, ttlRules } = config;
    // A rule such as `p*` is meant for other keys.
    const rules = new PrefixTable(ttlRules.filter(({ prefix }) => prefix.startsWith("proxy")));
    this.tolerance = (proxyTolerancePercent ?? TOLERANCE_PERCENT) / 100;
    this.allowsForNoise = proxyTolerancePercent === null;
    this.#ttlMs = proxyTtlMs;
    this.#revalidateMs = proxyRevalidateMs;
    this.#staleMs = config.proxyStaleIfErrorMs;
    this.#ruleTtlMs = memoized((model) => {
      const prefix = latin1Bytes(prefixOf(model)), rule = rules.find(prefix, 0, prefix.length);
      return rule ? rule.seconds * 1000 : null;
    });
  }

  /** Returns the age from which a request's entries need a warranty, or 0 if they never do. */
  revalidateMs(kind: RequestKind, body: ParsedBody, directives: CacheDirectives): number {
    const hasChosenAge = this.hasChosenAge(kind.model, directives);
    if (!embeds(kind.api) && (hasChosenAge || isSampled(kind, body))) return 0;
    if (this.#revalidateMs !== null) return this.#revalidateMs;
    if (this.#ttlMs !== null) return 0;
    return hasChosenAge ? VECTOR_REVALIDATE_MS : REVALIDATE_MS;
  }

  hasChosenAge(model: string, directives: CacheDirectives): boolean {
    return acceptsOldAnswer(directives) || this.#hasChosenTtl(model);
  }

  /**
   * Returns for how long after the end of its warranty an entry may stand in for a failed check.
   */
  staleMs({ staleIfErrorS }: CacheDirectives): number {
    return staleIfErrorS === null ? this.#staleMs : staleIfErrorS * 1000;
  }

  /** Returns the TTL of new entries, or 0 for none. */
  ttlMs(api: Api, model: string): number {
    return this.#ttlMs ?? this.#ruleTtlMs(model) ?? (embeds(api) ? VECTOR_TTL_MS : ANSWER_TTL_MS);
  }

  /** Whether use under a warranty renews an entry's TTL. One that the user has set is absolute. */
  isRenewed(api: Api, model: string): boolean {
    return this.#revalidateMs !== 0 && embeds(api) && !this.#hasChosenTtl(model);
  }

  #hasChosenTtl(model: string): boolean {
    return (this.#ttlMs ?? this.#ruleTtlMs(model)) !== null;
  }
}
