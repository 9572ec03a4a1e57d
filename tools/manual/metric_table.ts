// The manual's table of metrics, from the rows that have a help text.
import { METRIC_GROUPS } from "../../src/telemetry/metric_table.ts";
import { prometheusType } from "../../src/telemetry/prometheus_text.ts";
import type { Metric, MetricGroup } from "../../src/telemetry/table/metric_group.ts";
import type { Names } from "../../src/telemetry/table/metric_names.ts";

function code(names: readonly (Names | undefined)[]): string {
  return names.flatMap((each) => typeof each === "string" ? [each] : Object.keys(each ?? {}))
    .filter((name) => !name.endsWith("_human"))
    .map((name) => `\`${name.replace("#", "N")}\``).join(", ");
}

/** Returns a row's Prometheus name with its labels, and its type unless the name implies it. */
function prometheusCell(row: Metric, group: MetricGroup): string {
  if (row.prometheus === undefined) return "";
  const labels = Object.keys({ ...group.labels, ...row.labels }).join(",");
  const name = code([labels === "" ? row.prometheus : `${row.prometheus}{${labels}}`]);
  const type = prometheusType(row);
  return type === "counter" || type === "gauge" ? name : `${name} (${type})`;
}

/** Returns the names of a metric family in INFO, followed by those in STATS. */
function fieldsCell(family: readonly Metric[], group: MetricGroup): string {
  const info = code(family.map((each) => each.info));
  const stats = code(family.map((each) => each.stats));
  if (stats !== "" && stats === info) return `${info} (both)`;
  const fields = group.line !== undefined && info !== "" ? `${group.section}: ${info}` : info;
  return [fields, stats === "" ? "" : `STATS: ${stats}`].filter((it) => it !== "").join("; ");
}

export function metricTable(): string {
  const lines = METRIC_GROUPS.flatMap((group) =>
    group.rows.filter((row) => row.help !== undefined).map((row) => {
      const { prometheus } = row;
      const family = group.rows.filter((each) =>
        each === row || (prometheus !== undefined && each.prometheus === prometheus)
      );
      return `| ${prometheusCell(row, group)} | ${fieldsCell(family, group)} | ${row.help} |`;
    })
  );
  return ["| Prometheus | INFO; STATS | meaning |", "|---|---|---|", ...lines].join("\n");
}
