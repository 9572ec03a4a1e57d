// Every metric name of the last release still exists.
import assert from "node:assert/strict";
import { METRIC_GROUPS } from "../../../src/telemetry/metric_table.ts";
import { metricNames } from "../../support/servers/metric_names.ts";

/** `metricNames()` of release 0.11.0. */
const RELEASED: Record<string, string[]> = JSON.parse(
  await Deno.readTextFile(new URL("../../fixtures/metric-names-0.11.0.txt", import.meta.url)),
);

Deno.test("INFO, STATS, /metrics, CLIENT INFO and the dashboard keep the released names", async () => {
  const names = await metricNames();
  for (const [kind, released] of Object.entries(RELEASED)) {
    assert.ok(released.length > 20, kind);
    assert.deepEqual(released.filter((name) => !names[kind].includes(name)), [], kind);
  }
});

Deno.test("the metric table keeps the released Prometheus names of a cluster node", () => {
  const names = METRIC_GROUPS.flatMap(({ rows }) => rows.map((row) => row.prometheus));
  const released = "primary problem epoch lag_records nodes loads_total records_skipped_total";
  for (const name of released.split(" ")) assert.ok(names.includes(`mayfly_cluster_${name}`), name);
});
