// Gives an HTTP/1 request the span and the metrics that `Deno.serve` gives its own requests.
import { ACTIVE_SPAN, type Attributes, type TelemetryApi } from "../../runtime/active_span.ts";
import { redactSpans } from "../../runtime/span_redaction.ts";
import { VERSION } from "../../version.ts";
import { contextOf, endSpan, startSpan } from "../messages/request_span.ts";
import type { Http1Exchange } from "./http1_exchange.ts";

type Serve = (exchange: Http1Exchange) => void;

const SECONDS = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10];
const BYTES = [0, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9];

/** Returns a function that runs `serve` in the request's span. Call it outside of any span. */
export function traced(api: TelemetryApi, serve: Serve): Serve {
  redactSpans();
  const root = api.context.active();
  const measure = requestMeter(api);
  return (exchange) => {
    const { method, url, lines } = exchange.head;
    const labels = { "http.request.method": method, "url.scheme": url.slice(0, url.indexOf(":")) };
    const parent = contextOf(api, root, lines);
    const span = startSpan(api, "server", exchange.head, parent);
    const record = measure(exchange, labels);
    exchange.endTracing = () => {
      span.setAttribute("http.response.status_code", `${exchange.status}`);
      endSpan(span, exchange.status >= 500 ? `${exchange.status}` : null);
      record();
    };
    api.context.with(parent.setValue(ACTIVE_SPAN, span), () => serve(exchange));
  };
}

/** Returns a function for the start of a request, which returns one for its end. */
function requestMeter(
  api: TelemetryApi,
): (exchange: Http1Exchange, labels: Attributes) => () => void {
  const meter = api.metrics.getMeter("mayfly", VERSION);
  const histogram = (name: string, unit: string, explicitBucketBoundaries: number[]) =>
    meter.createHistogram(`http.server.${name}`, { unit, advice: { explicitBucketBoundaries } });
  const active = meter.createUpDownCounter("http.server.active_requests", { unit: "{request}" });
  const durations = histogram("request.duration", "s", SECONDS);
  const requestSizes = histogram("request.body.size", "By", BYTES);
  const responseSizes = histogram("response.body.size", "By", BYTES);
  return (exchange, labels) => {
    const startedAtMs = performance.now();
    active.add(1, labels);
    return () => {
      const all = {
        ...labels,
        "http.response.status_code": exchange.status,
        "network.protocol.version": exchange.head.version,
      };
      active.add(-1, labels);
      durations.record((performance.now() - startedAtMs) / 1000, all);
      requestSizes.record(exchange.receivedBytes, all);
      responseSizes.record(exchange.sentBytes, all);
    };
  };
}
