// The metrics that show an outage behind the model proxy, and why it misses. None while it is off.
import { remembered } from "../../bytes/memoized.ts";
import { serverUrl } from "../../config/proxy_settings.ts";
import type { MetricSource } from "../metric_source.ts";
import type { Counter } from "../metrics.ts";
import { SharedVersions } from "../../process/shared_versions.ts";
import { explanationOf } from "../proxy_reasons.ts";
import { TIMED_OUTCOMES } from "../proxy_times.ts";
import {
  FAILURE_KINDS,
  INFERENCE_EVENTS,
  type RouteField,
  type RouteNumbers,
  routeNumbers,
  STATUS_FIELDS,
} from "../upstream_metrics.ts";
import { group, type Metric, type MetricGroup } from "./metric_group.ts";
import { fixed, quoted } from "./metric_names.ts";

interface Route extends RouteNumbers {
  /** The last change of one of its models, or 0. */
  readonly changedAtMs: number;
}

function counted(counter: Counter): Metric<MetricSource> {
  return { read: (s) => s.counter(counter), history: `${counter}PerS` };
}

function responses(status: string, counter: Counter): Metric<MetricSource> {
  const prometheus = "mayfly_proxy_responses_total";
  return { ...counted(counter), info: `proxy_responses_${status}`, prometheus, labels: { status } };
}

function failures(kind: string, counter: Counter): Metric<MetricSource> {
  const prometheus = "mayfly_proxy_upstream_failures_total";
  return { ...counted(counter), info: `proxy_failures_${kind}`, prometheus, labels: { kind } };
}

function whileOn<Item>(items: (s: MetricSource) => readonly Item[]): typeof items {
  return (s) => s.services.config.proxyPort === null ? [] : items(s);
}

function routes(
  { services: { metrics: { memory }, config } }: MetricSource,
): Route[] {
  const changes = versionsIn(memory.versions.text).changeTimes;
  const changedAtMsOf = (url: string): number =>
    Math.max(changes.get(url) ?? 0, changes.get(serverUrl(url)) ?? 0);
  return routeNumbers(memory.upstream, config.proxyRoutes)
    .map((numbers, i) => ({
      ...numbers,
      changedAtMs: changedAtMsOf(config.proxyRoutes[i].url),
    }));
}

function ofRoute(
  field: RouteField,
  name: string,
  help: string | false,
  labels: Record<string, string> = {},
): Metric<RouteNumbers> {
  return {
    read: (numbers) => numbers[field],
    prometheus: `mayfly_proxy_route_${name}`,
    labels,
    ...help && { help },
  };
}

const versionsIn = remembered((memory: SharedArrayBuffer): SharedVersions =>
  new SharedVersions(memory)
);
const REASONS_SHOWN = 12;

function topReasons({ services }: MetricSource) {
  return [...services.metrics.labelled("reasons")]
    .sort(([, a], [, b]) => b.count - a.count).slice(0, REASONS_SHOWN)
    .map(([reason, { count }]) => ({ reason, count, ...explanationOf(reason, count) }));
}

// deno-fmt-ignore
export const UPSTREAM_GROUPS: readonly MetricGroup[] = [
  group<MetricSource>({ section: "Proxy", items: whileOn((s) => [s]), rows: [
    { help: "Responses of the model proxy by status class, including hits and its own errors.", ...responses("2xx", "proxy2xx") },
    responses("3xx", "proxy3xx"),
    responses("4xx", "proxy4xx"),
    responses("5xx", "proxy5xx"),
    { help: "Responses to inference requests, by whether their status is `5xx` or `other`.", read: (s) => s.counter("inference5xx"),
      prometheus: "mayfly_proxy_inference_responses_total", labels: { status: "5xx" } },
    { read: (s) => s.counter("inferenceOther"), prometheus: "mayfly_proxy_inference_responses_total", labels: { status: "other" } },
    { help: "Failed requests to an upstream: no connection (`connect`), a broken one (`cut`), too long a silence (`timeout`), or its own status `5xx` or `429`.",
      ...failures("connect", "upstreamConnect") },
    failures("cut", "upstreamCut"),
    failures("timeout", "upstreamTimeout"),
    failures("5xx", "upstream5xx"),
    failures("429", "upstream429"),
    { help: "Responses that upstreams began to send, with any status.", read: (s) => s.counter("upstreamResponses"),
      info: "proxy_upstream_responses" },
    { help: "Time from sending a request to an upstream until its response headers arrive.", read: (s) => s.proxyTimes("firstByte"),
      prometheus: "mayfly_proxy_upstream_first_byte_seconds", type: "histogram" },
    { help: "Median time to an upstream's first byte.", read: (s) => s.proxyTimes("firstByte").percentileMs(0.5),
      info: { proxy_first_byte_p50_ms: fixed(1) } },
    { help: "99th percentile of the time to an upstream's first byte.", read: (s) => s.proxyTimes("firstByte").percentileMs(0.99),
      info: { proxy_first_byte_p99_ms: fixed(1) } },
    { help: "Requests whose response has not ended.", read: (s) => s.counter("proxyRequestsNow"),
      info: "proxy_open_requests", prometheus: "mayfly_proxy_open_requests", dashboard: "proxy.openRequests" },
    { help: "Connections of the proxy's clients.", read: (s) => s.counter("proxyClientsNow"),
      info: "proxy_connections", prometheus: "mayfly_proxy_connections", dashboard: "proxy.clients" },
    { read: (s) => s.counter("proxyBroken"), history: "brokenPerS" },
    { read: (s) => s.counter("proxyAbandoned"), history: "abandonedPerS" },
  ] }),
  group<typeof TIMED_OUTCOMES[number]>({ section: "Proxy", items: whileOn(() => TIMED_OUTCOMES), labels: { outcome: (outcome) => outcome }, rows: [
    { help: "Time from a request's arrival until its last byte is sent or its client leaves. The outcome is `abandoned` if that was before the headers.", read: (outcome, s) => s.proxyTimes(outcome),
      prometheus: "mayfly_proxy_request_duration_seconds", type: "histogram" },
  ] }),
  group<Route>({ section: "Proxy", items: whileOn(routes), labels: { route: (it) => it.route, upstream: (it) => it.upstream }, dashboard: "routes", rows: [
    ...STATUS_FIELDS.map((field, i) =>
      ofRoute(field, "responses_total", i === 0 && "A route's responses that have ended, by status class.", { status: field.slice(-3) })),
    ...FAILURE_KINDS.map((kind, i) =>
      ofRoute(kind, "failures_total", i === 0 && "Failed requests to a route's upstream, by kind.", { kind })),
    ofRoute("answers", "upstream_responses_total", "Responses that a route's upstream began to send."),
    ofRoute("broken", "broken_responses_total", "Responses that broke off, and streams that ended with an error."),
    ofRoute("abandoned", "abandoned_requests_total", "Requests whose client left before the end of the response."),
    ofRoute("openCalls", "open_calls", "Open requests to a route's upstream."),
    { ...ofRoute("silenceMs", "silence_seconds", "The longest time for which one of those has received nothing."), unit: "ms" },
    { ...ofRoute("inferenceSilenceMs", "inference_silence_seconds", "The longest time for which an inference request has received nothing from a route's upstream."), unit: "ms" },
    ...INFERENCE_EVENTS.map((event, i) =>
      ofRoute(`inference_${event}`, "inference_events_total", i === 0 && "Inference requests that a route's upstream `answered` with any status, or `refused` with a 4xx other than 429, their failures by kind, and those that ended `broken` or `abandoned`. `connect` includes clients' other requests.", { event })),
    { help: "Unix time of the last known change of one of the upstream's models, or 0.", read: (it) => it.changedAtMs,
      prometheus: "mayfly_proxy_route_model_change_time_seconds", unit: "ms" },
  ] }),
  group({ section: "Proxy", items: topReasons, line: (_, i) => `proxy_reason${i}`, dashboard: "reasons", rows: [
    { help: "One of the most frequent reasons for misses.", info: "reason", read: ({ reason }) => quoted(reason) },
    { info: "count", read: ({ count }) => count },
    { info: "cause", read: ({ cause }) => quoted(cause) },
    { info: "remedy", read: ({ remedy }) => quoted(remedy) },
  ] }),
  group({ section: "Proxy", items: (s) => versionsIn(s.services.metrics.memory.versions.text).latestChanges, line: (_, i) => `proxy_version${i}`, rows: [
    { help: "One of the latest changes of a model's version.", info: "upstream", read: ({ server, upstream }) => quoted(server ?? upstream) },
    { info: "model", read: ({ model }) => quoted(model) },
    { info: "version", read: ({ version }) => quoted(version) },
    { info: "source", read: ({ server, source }) => server === undefined ? source : "root" },
    { info: "changed_at", read: ({ changedAtMs }) => Math.floor(changedAtMs / 1000) },
  ] }),
];
