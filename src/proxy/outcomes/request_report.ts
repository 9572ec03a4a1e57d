// The report of one request, which holds its outcome from the decision until the response has ended.
import type { Ending, ProxyRequest } from "../../telemetry/proxy_requests.ts";
import type { ProxyAnswer } from "../messages/answer_source.ts";
import { errorName } from "../messages/proxy_error.ts";
import { type Header, headerValue } from "../messages/proxy_headers.ts";
import { isStreamType } from "../messages/stream_types.ts";
import type { Forwarded, Outcome } from "./outcome.ts";
import type { ProxyStatistics } from "./proxy_statistics.ts";
import { runsModel } from "./request_purpose.ts";
import { StreamTail } from "./stream_tail.ts";

/** The status of a request whose client left first, as in nginx's log. */
const STATUS_DEPARTED = 499;
const NO_HEADERS: readonly Header[] = [];

export class RequestReport {
  model: string = "";
  /** −1 unless the request has a route. */
  routeIndex: number = -1;
  /** Null if the client has left before the response. */
  status: number | null = null;
  headers: readonly Header[] = NO_HEADERS;
  readonly isInference: boolean;
  #tail: StreamTail | null = null;
  readonly #atMs: number = Date.now();
  readonly #statistics: ProxyStatistics;
  #outcome: Outcome | null = null;
  /** Whether the one call that a direct connection would make is counted, as made or as avoided. */
  #isCallCounted: boolean = false;

  constructor(statistics: ProxyStatistics, method: string, readonly path: string) {
    this.isInference = runsModel(method, path);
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
    if (outcome.kind === "hit") this.#countAvoidedCall();
    if (outcome.kind !== "bypass" || !this.isInference) return;
    this.#statistics.add(this.model, "passedCalls");
    this.noteCall();
  }

  /** Notes a model call that was made for this request, even if the request has ended. */
  noteCall(): void {
    if (this.#isCallCounted) this.#statistics.add(this.model, "extraCalls");
    this.#isCallCounted = true;
  }

  /** Sets what is known of a slow batch when its headers are sent. It is counted once it is settled. */
  anticipate(outcome: Forwarded): void {
    this.#outcome ??= outcome;
  }

  /** Notes and counts the response of a client that still waits. Returns the answer to send. */
  respond(answer: ProxyAnswer): ProxyAnswer {
    const { status, headers, body } = answer;
    this.status = status;
    this.headers = headers;
    this.#statistics.responded(status, this.isInference);
    if (this.outcome.kind === "hit" || status !== 200) return answer;
    if (!isStreamType(headerValue(headers, "content-type") ?? "")) return answer;
    this.#tail = new StreamTail();
    return { status, headers, body: this.#tail.watch(body) };
  }

  /** Ends the request, and returns what is published of it. `seen` is the transport's ending. */
  end(seen: Ending, durationMs: number): ProxyRequest {
    const { status } = this;
    const ending = this.#tail?.endingAfter(seen) ?? seen;
    if (status !== null && status < 400 && ending !== "broken") this.#countSharedCall();
    return {
      ending,
      atMs: this.#atMs,
      durationMs,
      status: status ?? STATUS_DEPARTED,
      outcome: resultOf(this.outcome),
      reason: status === null ? "client-left" : loggedReason(this.outcome),
      path: this.path,
      model: this.model,
    };
  }

  /** Counts what the request has saved through other calls, now that its answer has not failed. */
  #countSharedCall(): void {
    const { outcome } = this;
    if (outcome.kind !== "forwarded") return;
    this.#countAvoidedCall();
    if (!outcome.isCollapsed || outcome.savedCount !== undefined) return;
    this.#statistics.add(this.model, "savedInputs", outcome.inputCount);
  }

  #countAvoidedCall(): void {
    if (!this.#isCallCounted) this.#statistics.add(this.model, "avoidedCalls");
    this.#isCallCounted = true;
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
