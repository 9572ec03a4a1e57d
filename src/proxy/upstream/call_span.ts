// The client span of a request to a model server. Like that of `fetch`, it ends with the answer's head.
import { ACTIVE_SPAN, type Span, type TelemetryApi } from "../../runtime/active_span.ts";
import { type Header, without } from "../messages/proxy_headers.ts";
import { contextOf, endSpan, startSpan } from "../messages/request_span.ts";
import type { UpstreamRequest } from "./upstream.ts";

const PARENT_HEADER = "traceparent";

export class CallSpan {
  /** The request to send, which names this span as its parent. */
  readonly request: UpstreamRequest;
  #span: Span | null;

  constructor(api: TelemetryApi, request: UpstreamRequest) {
    const active = api.context.active();
    // A call for another worker's client runs outside of that client's span.
    const parent = active.getValue(ACTIVE_SPAN) === undefined
      ? contextOf(api, active, request.headers)
      : active;
    this.#span = startSpan(api, "client", request, parent);
    let headers: readonly Header[] = request.headers;
    api.propagation?.inject(parent.setValue(ACTIVE_SPAN, this.#span), null, {
      set(_: unknown, name: string, value: string): void {
        // The client's `baggage` and `tracestate` pass as they are.
        if (name === PARENT_HEADER) headers = [...without(headers, name), [name, value]];
      },
    });
    this.request = { ...request, headers };
  }

  onStatus(status: number): void {
    this.#span?.setAttribute("http.response.status_code", `${status}`);
    this.end(status >= 400 ? `${status}` : null);
  }

  /** Ends the span, as a failure unless `errorType` is null. Later calls do nothing. */
  end(errorType: string | null, message: string = ""): void {
    if (this.#span !== null) endSpan(this.#span, errorType, message);
    this.#span = null;
  }
}
