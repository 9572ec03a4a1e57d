// Decides what the cache may do with a request, given its kind, its Cache-Control and the settings:
// whether it passes through, calls the model despite an entry, or may be sent twice.
import { latin1Bytes } from "../../bytes/latin1.ts";
import type { Config } from "../../config/config.ts";
import type { Settings } from "../../config/settings.ts";
import type { BypassReason } from "../../telemetry/table/proxy_rows.ts";
import type { Api } from "../apis/api.ts";
import { type ParsedBody, type RequestKind, valueAt } from "../apis/request_kind.ts";
import { prefixOf } from "../keys/cache_key.ts";
import type { CacheDirectives } from "../messages/proxy_headers.ts";
import type { CacheableRequest } from "./cacheable_request.ts";
import { enablesSearch, fetchesUrl, hasPairedList } from "./request_doubts.ts";

/**
 * Requests that bypass the cache for these reasons have no side effects on the upstream, so they
 * may be sent twice.
 */
const REPEATABLE_REASONS: readonly BypassReason[] = [
  "sampled",
  "url",
  "store",
  "answer",
  "revoked",
];

export class RequestPolicy {
  constructor(readonly config: Config, readonly settings: Pick<Settings, "cacheRules">) {}

  /** Returns why a request must pass through, or null. */
  bypassReason(
    kind: RequestKind,
    body: ParsedBody,
    directives: CacheDirectives,
  ): BypassReason | null {
    const { api, hasOptedIn, bypass } = kind;
    // Lists of models and stateful answers are stored only where a test run may be recorded.
    const keepsEntries = this.config.proxyTtlMs === 0;
    if (api.isLive && !hasOptedIn && !keepsEntries) return "path";
    // The path has another API than the one that is built in.
    if (api.shape && bypass === "body") return "path";
    if (directives.noStore) return "request";
    if (keepsEntries) return bypass === "stateful" && hasOptedIn ? null : bypass;
    if (enablesSearch(kind, body)) return "stateful";
    if (bypass !== null || api.list === undefined) return bypass;
    if (hasPairedList(kind, body)) return "body";
    return !acceptsOldAnswer(directives) && fetchesUrl(kind, body) ? "url" : null;
  }

  /** Whether the request, a cache rule for the model, or else the flag accepts sampled answers. */
  optsIn(model: string, directives: CacheDirectives): boolean {
    if (acceptsOldAnswer(directives)) return true;
    const { config, settings: { cacheRules } } = this;
    if (cacheRules.isEmpty) return config.proxyCachesSampled;
    const prefix = latin1Bytes(prefixOf(model));
    return cacheRules.find(prefix, 0, prefix.length)?.cachesSampled ?? config.proxyCachesSampled;
  }
}

/** Whether a request asks for a stored answer, although a new one may differ. */
export function acceptsOldAnswer({ onlyIfCached, maxAgeS }: CacheDirectives): boolean {
  return onlyIfCached || maxAgeS !== Infinity;
}

/** Whether the upstream must not get a request twice. `bypass` is why it is not cached, or null. */
export function mayHaveSideEffects(api: Api | undefined, bypass: BypassReason | null): boolean {
  return api?.shape !== undefined || bypass !== null && !REPEATABLE_REASONS.includes(bypass);
}

export function needsOwnState({ api, hasOptedIn }: RequestKind, body: ParsedBody): boolean {
  return api.generation?.mayBeKept === true && !hasOptedIn && valueAt(body, "store") !== false;
}

/** Whether another request's response has to get a new ID. A replay from the cache keeps its bytes. */
export function needsNewId(request: CacheableRequest, isRecording: boolean): boolean {
  return request.api.generation?.mayBeKept === true && valueAt(request, "store") === false &&
    !(isRecording && request.directives.onlyIfCached);
}

/** Stateful requests, and lists of models that serve as health checks, replay only on request. */
export function isLive({ api, bypass, directives }: CacheableRequest): boolean {
  return !directives.onlyIfCached &&
    (bypass === "stateful" || api.isLive === true && directives.maxAgeS === Infinity);
}

/** Whether the request calls the model even if it has an entry. */
export function refreshes(request: CacheableRequest): boolean {
  return isLive(request) || request.directives.refreshes;
}
