// The objects that one worker's proxy components share, and their request and answer types.
import type { Turns } from "../server/loop_turns.ts";
import type { ProxyRequest } from "../telemetry/proxy_requests.ts";
import type { ParsedBody, RequestKind } from "./apis/request_kind.ts";
import type { BodySource, Bytes } from "./body_source.ts";
import type { BufferBudget, Charge } from "./buffer_budget.ts";
import type { CacheKeys } from "./keys/cache_key.ts";
import type { ProxyLog } from "./proxy_log.ts";
import type { Claims } from "./claims.ts";
import type { CacheDirectives, Header } from "./proxy_headers.ts";
import type { ProxyStatistics } from "./proxy_statistics.ts";
import type { RequestPacer } from "./request_pacer.ts";
import type { StoreClient } from "./store_client.ts";
import type { Upstream } from "./upstream.ts";
import type { UpstreamRequest } from "./upstream/upstream.ts";

export interface ProxyParts {
  readonly client: StoreClient;
  readonly upstream: Upstream;
  readonly keys: CacheKeys;
  readonly budget: BufferBudget;
  readonly statistics: ProxyStatistics;
  readonly turns: Turns;
  readonly pacer: RequestPacer;
  /** Checksums of the paths and models whose last answer to a batch had an unexpected shape. */
  readonly unsplitEndpoints: Set<number>;
  readonly log: ProxyLog;
  newClaims(): Claims;
  /** Returns the reason why a request has found no entry. */
  explain(request: CacheableRequest): string;
  logError(error: unknown): void;
}

/** A request whose answer may be cached. */
export interface CacheableRequest extends RequestKind, ParsedBody {
  readonly upstream: UpstreamRequest;
  readonly body: Bytes;
  readonly directives: CacheDirectives;
  readonly report: ProxyRequest;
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
