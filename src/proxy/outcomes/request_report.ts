// The report of one request, which holds its outcome from the decision until the response has ended.
import type { ProxyRequest } from "../../telemetry/proxy_requests.ts";
import { errorName } from "../messages/proxy_error.ts";
import type { Forwarded, Outcome } from "./outcome.ts";
import type { ProxyStatistics } from "./proxy_statistics.ts";

/** The status of a request whose client left first, as in nginx's log. */
const STATUS_DEPARTED = 499;

export class RequestReport {
  model: string = "";
  readonly #atMs: number = Date.now();
  readonly #statistics: ProxyStatistics;
  #outcome: Outcome | null = null;

  constructor(statistics: ProxyStatistics, readonly path: string) {
    this.#statistics = statistics;
  }

  get outcome(): Outcome {
    if (this.#outcome === null) throw new Error("a request was answered without an outcome");
    return this.#outcome;
  }

  /** Sets and counts the outcome. Only an error may follow it. */
  settle(outcome: Outcome): void {
    this.#outcome = outcome;
    this.#statistics.count(this.model, outcome);
  }

  /** Sets what is known of a slow batch when its headers are sent. It is counted once it is settled. */
  anticipate(outcome: Forwarded): void {
    this.#outcome ??= outcome;
  }

  /** Returns the request's line for the log and the dashboard. `status` is null if its client left. */
  summary(status: number | null, durationMs: number): ProxyRequest {
    return {
      atMs: this.#atMs,
      durationMs,
      status: status ?? STATUS_DEPARTED,
      outcome: resultOf(this.outcome),
      reason: status === null ? "client-left" : loggedReason(this.outcome),
      path: this.path,
      model: this.model,
    };
  }
}

function loggedReason(outcome: Outcome): string {
  if (outcome.kind === "hit") return "";
  if (outcome.kind === "preflight") return "preflight";
  return outcome.reason ?? (outcome.kind === "error" ? errorName(outcome.error) : "");
}

function resultOf(outcome: Outcome): ProxyRequest["outcome"] {
  if (outcome.kind === "preflight") return "bypass";
  if (outcome.kind !== "forwarded") return outcome.kind;
  if (outcome.isCollapsed) return "collapsed";
  return outcome.cause === "partial" ? "partial" : "miss";
}
