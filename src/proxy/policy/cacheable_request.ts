// A request whose answer may be cached, and what the cache makes of it.
import type { BypassReason } from "../../telemetry/table/proxy_rows.ts";
import type { ParsedBody, RequestKind } from "../apis/request_kind.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { Presence } from "../messages/presence.ts";
import type { CacheDirectives } from "../messages/proxy_headers.ts";
import type { RequestReport } from "../outcomes/request_report.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";
import type { RequestVersion } from "../versions/request_version.ts";

export interface CacheableRequest extends RequestKind, ParsedBody {
  readonly upstream: UpstreamRequest;
  readonly version: RequestVersion;
  readonly body: Bytes;
  readonly directives: CacheDirectives;
  readonly report: RequestReport;
  /**
   * Accounts for the memory needed to answer the request. Released when the answer has been sent.
   */
  readonly charge: Charge;
  readonly client: Presence;
  /** Whether a miss has to be sent unchanged and unshared; see proven_paths.ts. */
  readonly isProbe: boolean;
  /** Whether the model server may keep the answer, and the client has not agreed to share one. */
  readonly needsOwnState: boolean;
  /** The age from which its entries need a warranty, or 0. */
  readonly revalidateMs: number;
  /** Whether it must not hit, because the upstream has refused its credentials. */
  readonly isRefused: boolean;
  /** Whether one of its missing keys was in `storedKeys` when it missed. */
  wasStored: boolean;
}

export type CacheResult =
  /** The outcome is in the request's report. */
  | { readonly kind: "answer"; readonly answer: ProxyAnswer }
  /** The request has to pass through. */
  | { readonly kind: "bypass"; readonly reason: BypassReason }
  /** The request has `only-if-cached`, and no entry. */
  | { readonly kind: "notCached" };
