// The metric table in the Prometheus text format, or as OpenMetrics.
//
// OpenMetrics names a family without the suffix `_total` or `_info`, states its unit, and ends in
// `# EOF`.
import type { MetricSource } from "./metric_source.ts";
import { forEachItem, METRIC_GROUPS } from "./metric_table.ts";
import type { Distribution, Metric } from "./table/metric_group.ts";

export type MetricsFormat = "prometheus" | "openmetrics";
type Labels = Readonly<Record<string, string | number>>;

export const METRICS_CONTENT_TYPES: Readonly<Record<MetricsFormat, string>> = {
  prometheus: "text/plain; version=0.0.4; charset=utf-8",
  openmetrics: "application/openmetrics-text; version=1.0.0; charset=utf-8",
};

const UNITS_PER_S = { ms: 1e3, us: 1e6 };

/** Returns the format that a request's Accept header asks for. */
export function metricsFormat(accept: string | null | undefined): MetricsFormat {
  return accept?.includes("application/openmetrics-text") ? "openmetrics" : "prometheus";
}

export function prometheusType({ type, prometheus: name = "" }: Metric): string {
  return type ?? (name.endsWith("_total") ? "counter" : name.endsWith("_info") ? "info" : "gauge");
}

/** Returns the body of /metrics. Families without samples are left out. */
export function metricsText(source: MetricSource, format: MetricsFormat): string {
  const families = new Map<string, string[]>();
  forEachItem(source, (row) => row.prometheus !== undefined, (values, group, item, index) => {
    const labels = Object.entries(group.labels ?? {}).map(([name, of]) => [name, of(item, index)]);
    for (const [row, value] of values) {
      if (value === null) continue;
      const lines = families.getOrInsertComputed(row.prometheus!, (name) => header(name, format));
      lines.push(...samples(row, { ...Object.fromEntries(labels), ...row.labels }, value));
    }
  });
  const lines = [...families.values()].flat();
  if (format === "openmetrics") lines.push("# EOF");
  return `${lines.join("\n")}\n`;
}

/** The first row of each metric family, which has the family's help text. */
const FIRST_ROWS = new Map(
  METRIC_GROUPS.flatMap(({ rows }) => rows).toReversed().map((row) => [row.prometheus, row]),
);

function header(name: string, format: MetricsFormat): string[] {
  const row = FIRST_ROWS.get(name)!, type = prometheusType(row);
  if (format === "prometheus") {
    return [`# HELP ${name} ${row.help}`, `# TYPE ${name} ${type === "info" ? "gauge" : type}`];
  }
  const family = name.replace(/_(?:total|info)$/, ""), unit = /_(seconds|bytes)$/.exec(family)?.[1];
  const lines = [`# HELP ${family} ${row.help}`, `# TYPE ${family} ${type}`];
  return unit === undefined ? lines : [...lines, `# UNIT ${family} ${unit}`];
}

function samples(
  { prometheus: name, type, unit }: Metric,
  labels: Labels,
  value: unknown,
): string[] {
  if (type === undefined) {
    return [sample(name!, labels, Number(value) / (unit === undefined ? 1 : UNITS_PER_S[unit]))];
  }
  const { edgesS = [], counts = [], count, sumS } = value as Distribution;
  const lines = edgesS.map((le, i) => sample(`${name}_bucket`, { ...labels, le }, counts[i]));
  if (type === "histogram") lines.push(sample(`${name}_bucket`, { ...labels, le: "+Inf" }, count));
  return [...lines, sample(`${name}_sum`, labels, sumS), sample(`${name}_count`, labels, count)];
}

function sample(name: string, labels: Labels, value: number): string {
  const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escaped(`${text}`)}"`);
  const number = String(value).replace(/^Infinity/, "+Inf").replace("Infinity", "Inf");
  return `${name}${pairs.length === 0 ? "" : `{${pairs.join(",")}}`} ${number}`;
}

function escaped(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
}
