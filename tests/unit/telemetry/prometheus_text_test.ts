// The text of /metrics: its contents, promtool's checks, and the rules of OpenMetrics.

import assert from "node:assert/strict";
import { DURATION_EDGES_S } from "../../../src/telemetry/histogram.ts";
import { MetricSource } from "../../../src/telemetry/metric_source.ts";
import type { Ring } from "../../../src/wal/ring.ts";
import { toWallMs } from "../../../src/clock.ts";
import { metricsFormat, metricsText } from "../../../src/telemetry/prometheus_text.ts";
import { createMetricsMemory, Metrics, WorkerMetrics } from "../../../src/telemetry/metrics.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { needs } from "../../support/needs.ts";

function ringAt(nowMs: number): Ring {
  const numbers: Record<string, number> = {
    snapshots: 1,
    snapshotAtMs: toWallMs(nowMs) - 60_000,
    snapshotFailures: 2,
    failures: 1,
  };
  const times = Float64Array.from({ length: 23 }, (_, i) => i < 3 ? 1 : 0);
  return {
    number: (name: string) => numbers[name] ?? 0,
    syncTimes: () => times,
  } as unknown as Ring;
}

/** The numbers of a server that ran some commands, with names that have to be escaped. */
function snapshot(hasWal = true): MetricSource {
  const path = new EnginePath(), { engine } = path;
  const command = (...words: string[]) =>
    `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
  path.replies(command("SET", "model:a", "1"));
  path.replies(command("GET", "model:a") + command("GET", "model:b") + command("GET", "plain"));
  path.replies(command("GET", 'q"\\:x'));
  path.replies(command("SET", "text", "abc"));
  path.replies(command("INCR", "text"));
  path.replies(command("GET"));
  const { services, store } = engine, nowMs = services.startedAtMs + 5000;
  return new MetricSource({ ...services, ring: hasWal ? ringAt(nowMs) : null }, store, nowMs);
}

Deno.test("metricsText() reports calls, lookups and namespaces", () => {
  const lines = metricsText(snapshot(), "prometheus").split("\n");
  const expected = [
    'mayfly_commands_total{command="get",result="ok"} 4',
    'mayfly_commands_total{command="get",result="rejected"} 1',
    'mayfly_commands_total{command="incr",result="error"} 1',
    'mayfly_commands_total{command="incr",result="ok"} 0',
    'mayfly_command_duration_seconds_count{command="set"} 2',
    'mayfly_command_duration_seconds_bucket{command="set",le="+Inf"} 2',
    "mayfly_keyspace_hits_total 1",
    "mayfly_keyspace_misses_total 3",
    "mayfly_hit_ratio 0.25",
    'mayfly_namespace_hits_total{namespace="model"} 1',
    'mayfly_namespace_misses_total{namespace="model"} 1',
    'mayfly_namespace_misses_total{namespace="q\\"\\\\"} 1',
    'mayfly_keys{db="0"} 2',
    'mayfly_error_replies_total{kind="ERR"} 2',
    "mayfly_uptime_seconds 5",
    'mayfly_log_fsync_duration_seconds_bucket{le="0.000002048"} 2',
    "mayfly_snapshot_age_seconds 60",
    "mayfly_snapshot_failures_total 2",
    "mayfly_log_failures_total 1",
  ];
  for (const line of expected) assert.ok(lines.includes(line), `${line}\n${lines.join("\n")}`);
});

Deno.test("metricsText() reports how long clients compute values, and what hits have saved", () => {
  const path = new EnginePath(), { engine } = path;
  let nowMs = 1000;
  engine.store.leases.nowMs = () => nowMs;
  const [, token] = /:([1-9]\d*)\r\n/.exec(path.replies("GETLEASE llm:1\r\n"))!;
  nowMs += 2500;
  path.replies(`SET llm:1 v LEASE ${token}\r\nGET llm:1\r\nGET llm:1\r\n`);
  const numbers = new MetricSource(engine.services, engine.store, engine.services.startedAtMs);
  const lines = metricsText(numbers, "prometheus").split("\n");
  for (
    const line of [
      'mayfly_namespace_model_call_seconds{namespace="llm"} 2.5',
      'mayfly_namespace_model_seconds_saved{namespace="llm"} 5',
    ]
  ) assert.ok(lines.includes(line), `${line}\n${lines.join("\n")}`);
});

Deno.test("metricsText() omits the WAL families without persistence", () => {
  const text = metricsText(snapshot(false), "prometheus");
  assert.ok(!text.includes("mayfly_log_") && !text.includes("mayfly_snapshot_"));
});

Deno.test("metricsText() writes one header per family and no duplicate samples, in both formats", () => {
  for (const format of ["prometheus", "openmetrics"] as const) {
    const text = metricsText(snapshot(), format), lines = text.trimEnd().split("\n");
    const types = lines.filter((line) => line.startsWith("# TYPE ")).map((line) =>
      line.split(" ")[2]
    );
    assert.equal(new Set(types).size, types.length);
    const samples = lines.filter((line) => !line.startsWith("#")).map((line) =>
      line.slice(0, line.lastIndexOf(" "))
    );
    assert.equal(new Set(samples).size, samples.length);
    for (const line of lines) {
      assert.match(
        line,
        /^(?:# (?:HELP|TYPE|UNIT) \S+ .+|# EOF|[a-z_]+(?:\{(?:[a-z]+="(?:[^"\\\n]|\\.)*",?)+\})? (?:\+Inf|-?[\d.e+-]+))$/,
      );
    }
  }
});

Deno.test("metricsText() follows OpenMetrics: suffixes, units, cumulative buckets, the end", () => {
  const text = metricsText(snapshot(), "openmetrics"), lines = text.split("\n");
  assert.ok(text.endsWith("\n# EOF\n"));
  let family = "", type = "", before = -1;
  for (const line of lines) {
    if (line.startsWith("# TYPE ")) {
      [, , family, type] = line.split(" ");
      assert.ok(!family.endsWith("_total") && !family.endsWith("_info"), line);
    } else if (line.startsWith("# UNIT ")) {
      const [, , name, unit] = line.split(" ");
      assert.ok(name === family && name.endsWith(`_${unit}`), line);
    } else if (line !== "" && !line.startsWith("#")) {
      const name = /^[a-z_]+/.exec(line)![0], value = Number(line.slice(line.lastIndexOf(" ") + 1));
      const suffix = name.slice(family.length);
      const allowed: Record<string, string[]> = {
        counter: ["_total"],
        gauge: [""],
        info: ["_info"],
        histogram: ["_bucket", "_sum", "_count"],
        summary: ["_sum", "_count"],
      };
      assert.ok(name.startsWith(family) && allowed[type].includes(suffix), line);
      if (suffix !== "_bucket") before = -1;
      else {
        assert.ok(value >= before, line);
        before = value;
      }
    }
  }
});

Deno.test({
  name: "promtool accepts the metrics text without warnings about its names",
  ...needs("promtool"),
  fn: async () => {
    const tool = new Deno.Command("promtool", {
      args: ["check", "metrics"],
      stdin: "piped",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    const writer = tool.stdin.getWriter();
    await writer.write(new TextEncoder().encode(metricsText(snapshot(), "prometheus")));
    await writer.close();
    const { code, stdout, stderr } = await tool.output();
    const said = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
    assert.equal(said.trim(), "");
    assert.equal(code, 0);
  },
});

Deno.test("metricsFormat() chooses OpenMetrics if the scraper accepts it", () => {
  const prometheus = "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5";
  assert.equal(metricsFormat(prometheus), "openmetrics");
  for (const accept of ["text/plain", "*/*", "", null, undefined]) {
    assert.equal(metricsFormat(accept), "prometheus");
  }
});

Deno.test("cumulativeCounts() includes samples that equal a bucket's upper bound", () => {
  const memory = createMetricsMemory(1), worker = new WorkerMetrics(memory, 0);
  for (const ns of [100, 1000, 1024, 2047, 2048, 5000, 3e9, 60e9]) worker.observe(ns, 1, 1);
  const latency = new Metrics(memory).latency(), counts = latency.cumulativeCounts();
  const { count } = latency, sumS = latency.sumNs / 1e9;
  const at = (ns: number) => counts[DURATION_EDGES_S.indexOf(ns / 1e9)];
  assert.deepEqual([at(1024), at(2048), at(4096), at(8192), count], [2, 4, 5, 6, 8]);
  assert.ok(Math.abs(sumS - 63.00001122) < 1e-6);
});
