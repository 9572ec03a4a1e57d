// A request to the recorder, before and after its body has been matched.
import type { RoutedRequest } from "../admission/request_router.ts";
import type { Presence } from "../messages/presence.ts";
import type { RequestReport } from "../outcomes/request_report.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import type { MatchedRequest } from "./request_matcher.ts";

export interface ClientRequest extends RoutedRequest {
  readonly client: Presence;
  readonly charge: Charge;
  readonly report: RequestReport;
}

export interface KnownRequest extends ClientRequest {
  readonly matched: MatchedRequest;
  readonly isInference: boolean;
  /** Whether equal requests get their own answers in order, because these depend on the server's state. */
  readonly isSequenced: boolean;
  /** Whether they get their own answers only because the model draws each at random. */
  readonly isSampled: boolean;
}

const TITLE_LENGTH_MAX = 200;

/** Returns a request's method and path for the log. */
export function titleOf(
  { received, report }: Pick<ClientRequest, "received" | "report">,
): string {
  return `${received.method} ${report.path}`.slice(0, TITLE_LENGTH_MAX);
}
