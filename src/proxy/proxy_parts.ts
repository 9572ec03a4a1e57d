// The objects that one worker's proxy components share, and their request and answer types.
import type { ProxyRequest } from "../telemetry/proxy_requests.ts";
import type { BypassReason } from "../telemetry/table/proxy_rows.ts";
import type { AnswerSource } from "./answer_source.ts";
import type { ProvenPaths } from "./apis/proven_paths.ts";
import type { ParsedBody, RequestKind } from "./apis/request_kind.ts";
import type { Bytes } from "./body_source.ts";
import type { BufferBudget, Charge } from "./buffer_budget.ts";
import type { CacheKeys } from "./keys/cache_key.ts";
import type { ProxyLog } from "./proxy_log.ts";
import type { Presence } from "./presence.ts";
import type { CacheDirectives, Header } from "./proxy_headers.ts";
import type { ProxyStatistics } from "./proxy_statistics.ts";
import type { RequestPacer } from "./request_pacer.ts";
import type { Renewals } from "./retention/renewals.ts";
import type { Retention } from "./retention/retention.ts";
import type { SharedSet } from "./shared_set.ts";
import type { EntryStore } from "./store/entry_store.ts";
import type { Sweep } from "./sweep.ts";
import type { Upstream, UpstreamRequest } from "./upstream/upstream.ts";
import type { EntryVersions, RequestVersion } from "./versions/request_version.ts";

export interface ProxyParts {
  readonly store: EntryStore;
  readonly upstream: Upstream;
  readonly keys: CacheKeys;
  readonly versions: EntryVersions;
  readonly budget: BufferBudget;
  readonly statistics: ProxyStatistics;
  readonly sweep: Sweep;
  readonly pacer: RequestPacer;
  /** Checksums of the paths and models whose last answer to a batch had an unexpected shape. */
  readonly unsplitEndpoints: Set<number>;
  readonly provenPaths: ProvenPaths;
  /** The first key of each recent call whose answer was stored. */
  readonly storedKeys: SharedSet;
  readonly log: ProxyLog;
  readonly retention: Retention;
  readonly renewals: Renewals;
  /** Null leaves it to the upstream's host. */
  readonly ignoresNoStore: boolean | null;
  /** How long a call continues while nobody waits for it, so that a retry can use its answer. */
  readonly graceMs: number;
  /** Whether a request may be waiting for the model server of this URL to start its answer. */
  hasOtherWork(url: string): boolean;
  /** Returns the reason why a request has found no entry. */
  explain(request: CacheableRequest): string;
  logError(error: unknown): void;
}

/** A request whose answer may be cached. */
export interface CacheableRequest extends RequestKind, ParsedBody {
  readonly upstream: UpstreamRequest;
  readonly version: RequestVersion;
  readonly body: Bytes;
  readonly directives: CacheDirectives;
  readonly report: ProxyRequest;
  /**
   * Accounts for the memory needed to answer the request. Released when the answer has been sent.
   */
  readonly charge: Charge;
  readonly client: Presence;
  /** Whether a miss has to be sent unchanged, unshared and once; see proven_paths.ts. */
  readonly isProbe: boolean;
  /** Whether its first key was in `storedKeys` when it missed. */
  wasStored: boolean;
}

/** What the cache has made of a request. */
export type CacheResult =
  | { readonly kind: "answer"; readonly answer: ProxyAnswer }
  /** The request has to pass through. */
  | { readonly kind: "bypass"; readonly reason: BypassReason }
  /** The request has `only-if-cached`, and no entry. */
  | { readonly kind: "notCached" };

export interface ProxyAnswer {
  readonly status: number;
  readonly headers: Header[];
  /** The complete body as a list of parts, or a source for a body that is still arriving. */
  readonly body: readonly Bytes[] | AnswerSource;
}
