// The manual's lists of metrics, from the rows that have a help text.
import { METRIC_GROUPS } from "../../src/telemetry/metric_table.ts";
import { prometheusType } from "../../src/telemetry/prometheus_text.ts";
import type { Metric, MetricGroup } from "../../src/telemetry/table/metric_group.ts";
import type { Names } from "../../src/telemetry/table/metric_names.ts";
import { code } from "./markdown.ts";

/** Words of a help text that add nothing to a metric's name. */
const FILLERS: ReadonlySet<string> = new Set(
  "a and are by for from in is its of on s that the their to was were whose".split(" "),
);
/** Two words count as the same if they start with this many equal letters. */
const STEM_LENGTH = 5;

interface Entry {
  readonly names: string;
  readonly help: string;
}

/** Returns a table of the metrics that need an explanation, and then the names of the others. */
export function metricTable(): string {
  const entries = METRIC_GROUPS.flatMap((group) =>
    group.rows.filter((row) => row.help !== undefined)
      .map((row): Entry => ({ names: namesOf(row, group), help: row.help! }))
  );
  const { plain = [], explained = [] } = Object.groupBy(
    entries,
    (entry) => repeatsNames(entry) ? "plain" : "explained",
  );
  return [
    "| names | meaning |",
    "|---|---|",
    ...explained.map(({ names, help }) => `| ${names} | ${help} |`),
    "",
    `These mean what their names say: ${plain.map(({ names }) => names).join("; ")}.`,
  ].join("\n");
}

/** Returns a row's Prometheus name, and the fields of its family that do not follow from that. */
function namesOf(row: Metric, group: MetricGroup): string {
  const { prometheus } = row;
  const family = group.rows.filter((each) =>
    each === row || (prometheus !== undefined && each.prometheus === prometheus)
  );
  const info = family.flatMap((each) => listed(each.info));
  const stats = family.flatMap((each) => listed(each.stats)).filter((name) => !info.includes(name));
  const fields = info.filter((name) => !prometheus?.replace(/_total$/, "").endsWith(`_${name}`));
  return [
    prometheusName(row, group),
    fields.map(code).join(", "),
    stats.length === 0 ? "" : `STATS: ${stats.map(code).join(", ")}`,
  ].filter((part) => part !== "").join(", ");
}

function listed(names: Names | undefined): string[] {
  return (typeof names === "string" ? [names] : Object.keys(names ?? {}))
    .filter((name) => !name.endsWith("_human")).map((name) => name.replace("#", "N"));
}

/** Returns a row's Prometheus name with its labels, and its type unless the name implies it. */
function prometheusName(row: Metric, group: MetricGroup): string {
  if (row.prometheus === undefined) return "";
  const labels = Object.keys({ ...group.labels, ...row.labels }).join(",");
  const name = code(labels === "" ? row.prometheus : `${row.prometheus}{${labels}}`);
  const type = prometheusType(row);
  return type === "counter" || type === "gauge" ? name : `${name} (${type})`;
}

/** Returns whether at most one word of the help text is missing from the names. */
function repeatsNames({ names, help }: Entry): boolean {
  const known = new Set(stems(names));
  return stems(help).filter((stem) => !known.has(stem)).length <= 1;
}

function stems(text: string): string[] {
  return text.toLowerCase().match(/[a-z\d]+/g)!.filter((word) => !FILLERS.has(word))
    .map((word) => word.replace(/s$/, "").slice(0, STEM_LENGTH));
}
