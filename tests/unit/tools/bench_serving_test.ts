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
    ["versioned 10 load", "mayfly", { throughputPerS: 2_004_000 }],
    ["versioned 10 load", "redis", { throughputPerS: 1_002_000 }],
    ["versioned mixed load", "mayfly", { throughputPerS: 1_900_000 }],
    ["versioned 50 memory", "mayfly", { bytesPerKey: 100 }],
    ["versioned 50 memory", "mayfly", { bytesPerKey: 250 }],
    ["versioned 50 memory", "mayfly", { bytesPerKey: 9000 }],
    ["versioned 50 memory", "redis", { bytesPerKey: 1000 }],
  ))!;
  const widths = [...chart.matchAll(/<rect x="\d+" y="\d+" width="(\d+)"/g)];
  assert.deepEqual(widths.map(([, width]) => Number(width)), [220, 110, 220, 55, 220]);
  for (const text of [">2,000,000<", ">250<", ">Redis, packed<", '<rect class="card"']) {
    assert.ok(chart.includes(text), text);
  }
  assert.doesNotMatch(chart, /NaN|1,536/);
  assert.equal(servingChart(reportOf(["get", "mayfly", { cpuUsPerOp: 1 }])), null);
});

Deno.test("servingChart() draws the reads above the other panels", () => {
  const chart = servingChart(reportOf(
    ["versioned 50 read 1000", "mayfly", { latencyUsP50: 2840 }],
    ["versioned 50 read 1000", "redis", { latencyUsP50: 46_000 }],
    ["versioned 50 read 1000", "redis-socket", { latencyUsP50: 3000 }],
    ["versioned 50 load", "mayfly", { throughputPerS: 2_000_000 }],
  ))!;
  const texts = [...chart.matchAll(/<text x="20" y="(\d+)"/g)].map(([, y]) => Number(y));
  assert.deepEqual(texts, [32, 58, 74, 90, 122, 148, 164]);
  assert.match(chart, />mayfly, table<.*>2\.8 ms<.*>Redis, packed<.*>46 ms<.*>Rows loaded/s);
  assert.doesNotMatch(chart, /one ID|Bytes per row/);
});
