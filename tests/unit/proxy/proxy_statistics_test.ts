// The proxy's figures for an outage in INFO, /metrics and the history, and its warning.
import assert from "node:assert/strict";
import { TextBuffer } from "../../../src/bytes/text_buffer.ts";
import { ProxyStatistics } from "../../../src/proxy/outcomes/proxy_statistics.ts";
import { writeInfoSection } from "../../../src/telemetry/info_lines.ts";
import { MetricSource } from "../../../src/telemetry/metric_source.ts";
import {
  COUNTER,
  createMetricsMemory,
  Metrics,
  WorkerMetrics,
} from "../../../src/telemetry/metrics.ts";
import { metricsText } from "../../../src/telemetry/prometheus_text.ts";
import { Sampler } from "../../../src/telemetry/sampler.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { until } from "../../support/polling.ts";

const ORIGIN = "http://model:8000";
const CALL = { routeIndex: 0, purpose: "inference" } as const;

/** Two workers of one server. */
function setUp({ proxyPort = 7272 as number | null, intervalMs = 60_000 } = {}) {
  const { services, store } = new EnginePath().engine, memory = createMetricsMemory(2);
  const facts = {
    ...services,
    config: { proxyPort, workerCount: 2, proxyRoutes: [{ prefix: "", url: ORIGIN }] },
    metrics: new Metrics(memory),
  };
  const workers = [0, 1].map((index) => new WorkerMetrics(memory, index)), warnings: string[] = [];
  const [a, b] = workers.map((metrics) =>
    new ProxyStatistics(
      metrics,
      { warn: (text) => warnings.push(text), explainOnce() {} },
      intervalMs,
    )
  );
  const source = () => new MetricSource(facts, store, services.startedAtMs);
  const info = () => {
    const text = new TextBuffer();
    writeInfoSection(text, source(), "Proxy");
    return new TextDecoder().decode(text.bytes.subarray(0, text.length)).trim().split("\r\n");
  };
  const samples = (start: string) =>
    metricsText(source(), "prometheus").split("\n").filter((line) => line.startsWith(start))
      .map((line) => line.slice(start.length));
  return { a, b, workers, warnings, info, samples, sampler: new Sampler(facts, store) };
}

Deno.test("ProxyStatistics counts responses by status class and failures by kind", () => {
  const { a, b, info, samples, sampler } = setUp();
  for (const status of [200, 299, 307, 400, 429, 499, 500, 502, 504, 599]) {
    a.responded(status, true);
  }
  for (const status of [200, 404, 429, 500, 529]) b.upstreamAnswered(status, 0, ORIGIN, CALL);
  for (const worker of [a, b, b]) worker.upstreamFailed("connect", "", CALL);
  for (const worker of [a, a, b, b]) worker.upstreamFailed("cut", "", CALL);
  for (const worker of [a, a, a, b, b]) worker.upstreamFailed("timeout", "", CALL);
  const responses = Object.entries({ "2xx": 2, "3xx": 1, "4xx": 3, "5xx": 4 });
  const failures = [["connect", 3], ["cut", 4], ["timeout", 5], ["5xx", 2], ["429", 1]];
  assert.deepEqual(info().slice(0, 10), [
    ...responses.map(([status, count]) => `proxy_responses_${status}:${count}`),
    ...failures.map(([kind, count]) => `proxy_failures_${kind}:${count}`),
    "proxy_upstream_responses:5",
  ]);
  assert.deepEqual(
    samples("mayfly_proxy_responses_total"),
    responses.map(([status, count]) => `{status="${status}"} ${count}`),
  );
  assert.deepEqual(
    samples("mayfly_proxy_upstream_failures_total"),
    failures.map(([kind, count]) => `{kind="${kind}"} ${count}`),
  );
  const rates = Object.entries(sampler.take(1000)).filter(([name]) =>
    /^(proxy|upstream)/.test(name)
  );
  assert.deepEqual(rates.map(([, rate]) => rate), [...responses, ...failures].map(([, n]) => n));
});

Deno.test("ProxyStatistics measures times to first byte from milliseconds to minutes", () => {
  const { a, b, workers, info, samples, sampler } = setUp();
  const assertNear = (ms: unknown, expectedMs: number) =>
    assert.ok(Math.abs(Number(ms) / expectedMs - 1) < 0.02, `${ms} is not ${expectedMs}`);
  const field = (name: string) => info().find((line) => line.startsWith(name))!.split(":")[1];
  for (let i = 0; i < 9; i++) a.upstreamAnswered(200, 20, ORIGIN, CALL);
  assertNear(sampler.take(1000).firstByteMsP99, 20);
  b.upstreamAnswered(200, 840_000, ORIGIN, CALL);
  assertNear(sampler.take(2000).firstByteMsP50, 840_000);
  assert.equal(sampler.take(3000).firstByteMsP50, 0);
  assertNear(field("proxy_first_byte_p50_ms"), 20);
  assertNear(field("proxy_first_byte_p99_ms"), 840_000);
  const histogram = () => samples("mayfly_proxy_upstream_first_byte_seconds_");
  const buckets = { "0.016384": 0, "0.032768": 9, "536.870912": 9, "1073.741824": 10 };
  for (const [edge, count] of Object.entries(buckets)) {
    assert.ok(histogram().includes(`bucket{le="${edge}"} ${count}`), edge);
  }
  assert.deepEqual(histogram().slice(-2), ["sum 840.18", "count 10"]);
  for (const worker of workers) worker.reset();
  assert.deepEqual(histogram().slice(-2), ["sum 0", "count 0"]);
});

Deno.test("a server without the proxy reports none of its figures", () => {
  const { info, samples } = setUp({ proxyPort: null });
  assert.deepEqual(info(), [""]);
  assert.deepEqual([...samples("mayfly_proxy_responses"), ...samples("mayfly_proxy_upstream")], []);
});

Deno.test("ProxyStatistics warns once per interval for all workers, with the count since", async () => {
  const { a, b, warnings } = setUp({ intervalMs: 500 });
  const since = "; upstream failures since the last warning:";
  a.upstreamAnswered(404, 1, ORIGIN, CALL);
  a.upstreamFailed("connect", "refused", CALL);
  for (let i = 0; i < 50; i++) {
    for (const each of [a, b]) each.upstreamAnswered(503, 1, ORIGIN, CALL);
  }
  assert.deepEqual(warnings, [`refused${since} 1`]);
  await until("the rest is reported", () => warnings.length > 1);
  assert.deepEqual(warnings.slice(1), [
    `the upstream ${ORIGIN} answered with status 503${since} 100`,
  ]);
  b.upstreamFailed("cut", "reset", CALL);
  await until("the next failure is reported", () => warnings.length > 2);
  assert.deepEqual(warnings.slice(2), [`reset${since} 1`]);
  b.upstreamFailed("cut", "another upstream", { ...CALL, routeIndex: 1 });
  assert.deepEqual(warnings.slice(3), [`another upstream${since} 1`]);
});

Deno.test("a worker whose failures have been reported leaves the next warning to others", () => {
  const [a, b] = setUp().workers.map(({ upstream }) => upstream.warningOf(0));
  for (const each of [a, b]) each.addUnreportedFailure();
  assert.deepEqual(b.claimWarning(1000, 500), { count: 2 });
  b.addUnreportedFailure();
  assert.deepEqual([a, b].map((each) => each.claimWarning(2000, 500)), [
    { count: 0 },
    { count: 1 },
  ]);
});

Deno.test("the history has the times of hits and misses for a minute", () => {
  const { workers: [a, b], sampler } = setUp();
  for (let i = 0; i < 9; i++) a.proxyTimes.observe("hit", 1);
  b.proxyTimes.observe("hit", 8);
  b.proxyTimes.observe("partial", 20);
  b.counters[COUNTER.proxyEnded]++;
  for (let second = 1; second <= 61; second++) {
    const { hitMsP50, hitMsP99, missMsP50 } = sampler.take(1000 * second);
    assert.deepEqual(
      [hitMsP50, hitMsP99, missMsP50].map(Math.round),
      second <= 60 ? [1, 8, 20] : [0, 0, 0],
    );
  }
});

Deno.test("a route has all workers' open calls, and their longest silence", () => {
  const { workers: [a, b], samples } = setUp();
  const figures = () =>
    ["open_calls", "silence", "inference_silence"].map((name) =>
      samples(`mayfly_proxy_route_${name}`)[0].split(" ")[1]
    );
  a.upstream.setOpenCalls([9000, 1000].map((silenceMs) => ({ ...CALL, silenceMs })));
  b.upstream.setOpenCalls([{ ...CALL, purpose: "other", silenceMs: 2000 }]);
  a.reset();
  assert.deepEqual(figures(), ["3", "9", "9"]);
  a.upstream.setOpenCalls([]);
  assert.deepEqual(figures(), ["1", "2", "0"]);
});
