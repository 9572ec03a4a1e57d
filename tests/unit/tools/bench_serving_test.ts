// The requests, the arithmetic and the chart of the benchmark's inference workloads.
import assert from "node:assert/strict";
import type { Report } from "../../../bench/peers/report/report.ts";
import { servingChart } from "../../../bench/peers/report/serving_chart.ts";
import { capacityFigures } from "../../../bench/peers/serving/capacity.ts";
import { featureRows } from "../../../bench/peers/serving/items.ts";
import { RequestCycle } from "../../../bench/peers/serving/request_cycle.ts";
import type { Sample } from "../../../bench/peers/workloads/workload.ts";

const MIB = 1024 * 1024;

function reportOf(...rows: [workload: string, server: string, Sample["figures"]][]): Report {
  const samples = rows.map(([workload, server, figures], run) => {
    return { run, group: "features", workload, server, driver: "generator", figures };
  });
  return { samples } as unknown as Report;
}

Deno.test("RequestCycle numbers every key, and continues its cycle in the next batch", () => {
  const key = { prefix: "k:" };
  const cycle = new RequestCycle([["MGET", key, key], ["SET", key, Uint8Array.of(65, 66)]]);
  const buffer = new Uint8Array(3 * cycle.requestBytesMax);
  const numbers = [123_456, 7, 0, 8, 9, 10];
  const write = (count: number): string =>
    new TextDecoder().decode(cycle.write(buffer, count, () => numbers.shift()!));
  assert.equal(write(1), "*3\r\n$4\r\nMGET\r\n$14\r\nk:000000123456\r\n$14\r\nk:000000000007\r\n");
  assert.equal(
    write(2),
    "*3\r\n$3\r\nSET\r\n$14\r\nk:000000000000\r\n$2\r\nAB\r\n" +
      "*3\r\n$4\r\nMGET\r\n$14\r\nk:000000000008\r\n$14\r\nk:000000000009\r\n",
  );
});

Deno.test("featureRows() reads the written features in another order", () => {
  const [hset, update, hmget, hmgetFive] = featureRows(50).operations.map(({ requests }) =>
    requests[0]
  );
  const written = hset.slice(4).filter((_, index) => index % 2 === 0);
  assert.equal(new Set(written.map((name) => JSON.stringify(name))).size, 50);
  assert.deepEqual(new Set(hmget.slice(2)), new Set(written));
  assert.notDeepEqual(hmget.slice(2), written);
  assert.equal(update.filter((word) => written.includes(word)).length, 5);
  assert.equal(hmgetFive.slice(2).length, 5);
});

Deno.test("capacityFigures() counts the fixed overhead in the items held, but not per item", () => {
  const reading = (count: number) => ({ count, rssBytes: 156 * MIB + count * 1024 });
  assert.deepEqual(capacityFigures(reading(90_000), reading(900_000)), {
    bytesPerKey: 1024,
    itemsIn256Mib: 100 * 1024,
    itemsIn1Gib: 868 * 1024,
  });
});

Deno.test("servingChart() draws each row's medians to scale, on a background of its own", () => {
  const chart = servingChart(reportOf(
    ["features memory 50", "mayfly", { itemsIn1Gib: 2_004_000 }],
    ["features memory 50", "redis", { itemsIn1Gib: 1_002_000 }],
    ["field_ttls memory 50", "mayfly", { itemsIn1Gib: 1_900_000 }],
    ["features hset 50", "mayfly", { cpuUsPerOp: 1 }],
    ["features hset 50", "mayfly", { cpuUsPerOp: 2.5 }],
    ["features hset 50", "mayfly", { cpuUsPerOp: 90 }],
    ["features hset 50", "valkey-tuned", { cpuUsPerOp: 10 }],
  ))!;
  const widths = [...chart.matchAll(/<rect x="\d+" y="\d+" width="(\d+)"/g)];
  assert.deepEqual(widths.map(([, width]) => Number(width)), [220, 110, 220, 55, 220]);
  for (const text of [">2,000,000<", ">2.5 µs<", ">Valkey, tuned<", '<rect class="card"']) {
    assert.ok(chart.includes(text), text);
  }
  assert.doesNotMatch(chart, /NaN|256 MiB/);
  assert.equal(servingChart(reportOf(["get", "mayfly", { cpuUsPerOp: 1 }])), null);
});

Deno.test("servingChart() draws the time to a matrix above the other panels", () => {
  const chart = servingChart(reportOf(
    ["matrix 1000x50", "mayfly", { latencyUsP50: 2840 }],
    ["matrix 1000x50", "redis", { latencyUsP50: 46_000 }],
    ["features memory 50", "mayfly", { itemsIn1Gib: 2_000_000 }],
  ))!;
  const texts = [...chart.matchAll(/<text x="20" y="(\d+)"/g)].map(([, y]) => Number(y));
  assert.deepEqual(texts, [32, 58, 74, 90, 122, 148, 164]);
  assert.match(chart, />mayfly, HMATRIX<.*>2\.8 ms<.*>Redis, pipeline<.*>46 ms<.*>Items held/s);
  assert.doesNotMatch(chart, /Feast|CPU per request/);
});
