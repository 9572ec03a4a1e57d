// The metrics that show an outage behind the model proxy, and why it misses. None while it is off.
import type { MetricSource } from "../metric_source.ts";
import type { Counter } from "../metrics.ts";
import { SharedVersions } from "../../process/shared_versions.ts";
import { explanationOf } from "../proxy_reasons.ts";
import { FIRST_BYTE_EDGES_S } from "../upstream_metrics.ts";
import { type Distribution, group, type Metric, type MetricGroup } from "./metric_group.ts";
import { fixed, quoted } from "./metric_names.ts";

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

function firstByteDurations(s: MetricSource): Distribution {
  const times = s.firstByteTimes, sumS = s.counter("upstreamFirstByteMs") / 1000;
  return { edgesS: FIRST_BYTE_EDGES_S, counts: times.cumulativeCounts(), count: times.count, sumS };
}

const REASONS_SHOWN = 12;

function topReasons({ services }: MetricSource) {
  return [...services.metrics.labelled("reasons")]
    .sort(([, a], [, b]) => b.count - a.count).slice(0, REASONS_SHOWN)
    .map(([reason, { count }]) => ({ reason, count, ...explanationOf(reason, count) }));
}

// deno-fmt-ignore
export const UPSTREAM_GROUPS: readonly MetricGroup[] = [
  group<MetricSource>({ section: "Proxy", items: (s) => s.services.config.proxyPort === null ? [] : [s], rows: [
    { help: "Responses of the model proxy by status class, including hits and its own errors.", ...responses("2xx", "proxy2xx") },
    responses("3xx", "proxy3xx"),
    responses("4xx", "proxy4xx"),
    responses("5xx", "proxy5xx"),
    { help: "Failed requests to an upstream: no connection (`connect`), a broken one (`cut`), too long a silence (`timeout`), or its own status `5xx` or `429`.",
      ...failures("connect", "upstreamConnect") },
    failures("cut", "upstreamCut"),
    failures("timeout", "upstreamTimeout"),
    failures("5xx", "upstream5xx"),
    failures("429", "upstream429"),
    { help: "Responses that upstreams began to send, with any status.", read: (s) => s.counter("upstreamResponses"),
      info: "proxy_upstream_responses" },
    { help: "Time from sending a request to an upstream until its response headers arrive.", read: firstByteDurations,
      prometheus: "mayfly_proxy_upstream_first_byte_seconds", type: "histogram" },
    { help: "Median time to an upstream's first byte.", read: (s) => s.firstByteTimes.percentileMs(0.5),
      info: { proxy_first_byte_p50_ms: fixed(1) } },
    { help: "99th percentile of the time to an upstream's first byte.", read: (s) => s.firstByteTimes.percentileMs(0.99),
      info: { proxy_first_byte_p99_ms: fixed(1) } },
  ] }),
  group({ section: "Proxy", items: topReasons, line: (_, i) => `proxy_reason${i}`, dashboard: "reasons", rows: [
    { help: "One of the most frequent reasons for misses.", info: "reason", read: ({ reason }) => quoted(reason) },
    { info: "count", read: ({ count }) => count },
    { info: "cause", read: ({ cause }) => quoted(cause) },
    { info: "remedy", read: ({ remedy }) => quoted(remedy) },
  ] }),
  group({ section: "Proxy", items: (s) => new SharedVersions(s.services.metrics.memory.versions.text).latestChanges, line: (_, i) => `proxy_version${i}`, rows: [
    { help: "One of the latest changes of a model's version.", info: "upstream", read: ({ upstream }) => quoted(upstream) },
    { info: "model", read: ({ model }) => quoted(model) },
    { info: "version", read: ({ version }) => quoted(version) },
    { info: "source", read: ({ source }) => source },
    { info: "changed_at", read: ({ changedAtMs }) => Math.floor(changedAtMs / 1000) },
  ] }),
];
