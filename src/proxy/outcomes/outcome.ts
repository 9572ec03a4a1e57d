// The outcome of a request. Its Cache-Status, its counters and its line in the log derive from it.
import type { UnstoredReason } from "../../telemetry/proxy_reasons.ts";
import type { BypassReason } from "../../telemetry/table/proxy_rows.ts";
import type { ErrorKind } from "../messages/proxy_error.ts";

export type Outcome = Hit | Forwarded | Bypass | Failure | { readonly kind: "preflight" };

/** What has become of a call's answer. It is `unknown` if the client's headers are sent first. */
export type Storing = "stored" | "unknown" | UnstoredReason;

interface Hit {
  readonly kind: "hit";
  /** The entry or the recording. A batch of several inputs names none. */
  readonly key: string | undefined;
  /** Recordings have no age. */
  readonly ageS?: number;
  readonly inputCount: number;
  /** The inputs that no audit has sent to the model. The default is all. */
  readonly savedCount?: number;
  /** Whether the entries stand in for an error of the model. */
  readonly isStale?: boolean | undefined;
}

/** A cacheable request that a model call has answered. */
export interface Forwarded {
  readonly kind: "forwarded";
  /** Whether no input was cached, some were, or the client asked for a new answer. */
  readonly cause: "miss" | "partial" | "request";
  /** Whether the call was another request's. */
  readonly isCollapsed: boolean;
  readonly storing: Storing;
  /** Set if the call has failed, and the answer is the proxy's error. */
  readonly error?: ErrorKind | undefined;
  readonly key?: string | undefined;
  /** The operator's explanation, from proxy_reasons.ts. */
  readonly reason?: string | undefined;
  /** Whether it had an entry, but its model has not repeated an earlier answer. */
  readonly isDoubted?: boolean;
  readonly inputCount: number;
  /** The inputs that a batch's own calls did not have to compute. */
  readonly savedCount?: number;
}

interface Bypass {
  readonly kind: "bypass";
  readonly cause: BypassReason;
  /** The cause, with the names that it is about. */
  readonly reason: string;
}

/** A request that the proxy has answered with an error of its own. */
interface Failure {
  readonly kind: "error";
  readonly error: ErrorKind;
  /** Why a request with `only-if-cached` has missed. */
  readonly reason?: string;
}
