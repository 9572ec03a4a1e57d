// The objects that one worker's proxy components share, and their request and answer types.
import type { Turns } from "../server/loop_turns.ts";
import type { BodySource, Bytes } from "./body_source.ts";
import type { BufferBudget, Charge } from "./buffer_budget.ts";
import type { CacheKeys } from "./cache_key.ts";
import type { Claims } from "./claims.ts";
import type { CacheDirectives, Header } from "./proxy_headers.ts";
import type { ProxyStatistics } from "./proxy_statistics.ts";
import type { Api, Fields } from "./request_kind.ts";
import type { StoreClient } from "./store_client.ts";
import type { Upstream, UpstreamRequest } from "./upstream.ts";

export interface ProxyParts {
  readonly client: StoreClient;
  readonly upstream: Upstream;
  readonly keys: CacheKeys;
  readonly budget: BufferBudget;
  readonly statistics: ProxyStatistics;
  readonly turns: Turns;
  newClaims(): Claims;
  /** Logs a warning, unless any worker has logged it before. */
  warnOnce(text: string): void;
  logError(error: unknown): void;
}

/** A request whose answer may be cached. */
export interface CacheableRequest {
  readonly upstream: UpstreamRequest;
  readonly body: Bytes;
  readonly api: Api;
  readonly model: string;
  /** The body's top-level fields, or null unless it is a JSON object. */
  readonly fields: Fields | null;
  readonly directives: CacheDirectives;
  /** Whether the client or the operator accepts a replay where a new call would differ. */
  readonly hasOptedIn: boolean;
  /** Whether this is an SDK's retry, and its first attempt may have ended unnoticed. */
  readonly impliesDeparture: boolean;
  /**
   * Accounts for the memory needed to answer the request. Released when the answer has been sent.
   */
  readonly charge: Charge;
  /** Returns a signal that aborts if the client leaves. It is costly, so hits do not call this. */
  signal(): AbortSignal;
}

export interface ProxyAnswer {
  readonly status: number;
  readonly headers: Header[];
  /** The complete body as a list of parts, or a source for a body that is still arriving. */
  readonly body: readonly Bytes[] | BodySource;
}
