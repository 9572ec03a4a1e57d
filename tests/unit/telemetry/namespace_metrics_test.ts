// Lookups, keys and bytes by namespace: exact for few namespaces, and bounded in size for many.

import assert from "node:assert/strict";
import { NAMESPACE_BYTES_MAX, NAMESPACES_REPORTED_MAX } from "../../../src/limits.ts";
import { createMetricsMemory, Metrics, WorkerMetrics } from "../../../src/telemetry/metrics.ts";
import {
  createCensusMemory,
  NamespaceEstimate,
  SHARED_CENSUS_BYTES,
  SharedCensus,
} from "../../../src/telemetry/namespace_census.ts";
import { namespaceBytes } from "../../../src/telemetry/namespace_metrics.ts";

const encoder = new TextEncoder();

function note(worker: WorkerMetrics, key: string, hits: number, misses: number): void {
  const bytes = encoder.encode(key);
  worker.namespaces.note(bytes, 0, bytes.length, hits, misses);
}

const NO_LEASES = { computeMs: 0, computed: 0, staleHits: 0, coalesced: 0, waiters: 0 };

Deno.test("namespaceBytes() is the length before the first colon, or 0 if that is absent, too far in or in binary data", () => {
  const cases: [string, number][] = [
    ["model:a:b", 5],
    ["nocolon", 0],
    [":first", 0],
    ["\x01\0\0\0item_id:\0\0\0features", 0],
    ["user:\x01\0:", 4],
    ["größe 2:abc", 9],
    ["", 0],
    [`${"x".repeat(NAMESPACE_BYTES_MAX)}:k`, NAMESPACE_BYTES_MAX],
    [`${"x".repeat(NAMESPACE_BYTES_MAX + 1)}:k`, 0],
  ];
  for (const [key, expected] of cases) {
    assert.equal(namespaceBytes(encoder.encode(key), 0, key.length), expected, key);
  }
  assert.equal(namespaceBytes(encoder.encode("ab:cd:e"), 3, 7), 2);
});

Deno.test("top() sums lookups over the workers by name, the most frequent first", () => {
  const memory = createMetricsMemory(2), metrics = new Metrics(memory);
  const first = new WorkerMetrics(memory, 0), second = new WorkerMetrics(memory, 1);
  for (let i = 0; i < 10; i++) note(first, `bert:${i}`, 1, 0);
  for (let i = 0; i < 20; i++) note(second, `bert:${i}`, 0, 1);
  note(second, "gpt:1", 5, 0);
  note(first, "none", 1, 1);
  assert.deepEqual(metrics.namespaces.top(), [
    { name: "bert", hits: 10, misses: 20, ...NO_LEASES },
    { name: "gpt", hits: 5, misses: 0, ...NO_LEASES },
    { name: "", hits: 1, misses: 1, ...NO_LEASES },
  ]);
  first.reset();
  second.reset();
  assert.deepEqual(metrics.namespaces.top(), []);
  note(first, "bert:1", 1, 0);
  assert.deepEqual(metrics.namespaces.top(), [
    { name: "bert", hits: 1, misses: 0, ...NO_LEASES },
  ]);
});

Deno.test("top() keeps the frequent names among many thousands of rare ones", () => {
  const memory = createMetricsMemory(1), metrics = new Metrics(memory);
  const worker = new WorkerMetrics(memory, 0);
  for (let i = 0; i < 20_000; i++) {
    note(worker, `rare-${i}:k`, 0, 1);
    note(worker, `often-${i % 10}:k`, 1, 0);
  }
  const top = metrics.namespaces.top();
  assert.equal(top.length, NAMESPACES_REPORTED_MAX);
  for (const { name, hits } of top.slice(0, 10)) {
    assert.match(name, /^often-/);
    // What came before a name had its slot for good is not counted.
    assert.ok(hits > 1800 && hits <= 2000, `${name}: ${hits}`);
  }
});

Deno.test("NamespaceEstimate reports exact sizes from a full scan, and proportions from a sample", () => {
  const estimate = new NamespaceEstimate();
  estimate.begin(true);
  for (let i = 0; i < 30; i++) estimate.add(i < 20 ? "a" : "b", 100);
  assert.deepEqual(estimate.top(30), [
    { name: "a", keys: 20, bytes: 2000 },
    { name: "b", keys: 10, bytes: 1000 },
  ]);
  const sampled = new NamespaceEstimate();
  for (let second = 0; second < 200; second++) {
    sampled.begin(false);
    for (let i = 0; i < 512; i++) sampled.add(i % 4 === 0 ? "few" : "many", 10);
  }
  const [many, few] = sampled.top(1_000_000);
  assert.deepEqual([many.name, few.name], ["many", "few"]);
  assert.ok(Math.abs(many.keys - 750_000) < 1000 && Math.abs(few.keys - 250_000) < 1000);
  assert.ok(Math.abs(few.bytes - 2_500_000) < 10_000);
});

Deno.test("NamespaceEstimate forgets a namespace that is gone, and stays bounded", () => {
  const estimate = new NamespaceEstimate();
  estimate.begin(false);
  for (let i = 0; i < 10_000; i++) estimate.add(`n${i}`, 1);
  for (let second = 0; second < 200; second++) {
    estimate.begin(false);
    estimate.add("now", 1);
  }
  assert.deepEqual(estimate.top(7), [{ name: "now", keys: 7, bytes: 7 }]);
});

Deno.test("SharedCensus returns what was written, and omits what does not fit", () => {
  const memory = createCensusMemory(), sharedCensus = new SharedCensus(memory);
  assert.deepEqual(new SharedCensus(memory).read(), []);
  const sizes = [{ name: 'a"\\\n\u00e9', keys: 1, bytes: 2 }];
  sharedCensus.write(sizes);
  assert.deepEqual(new SharedCensus(memory).read(), sizes);
  const long = Array.from({ length: 100 }, (_, i) => ({
    name: "\u0001".repeat(200),
    keys: i,
    bytes: 0,
  }));
  assert.ok(JSON.stringify(long).length > SHARED_CENSUS_BYTES);
  sharedCensus.write(long);
  const read = sharedCensus.read();
  assert.ok(read.length > 0 && read.length < 100);
  assert.deepEqual(read, long.slice(0, read.length));
});
