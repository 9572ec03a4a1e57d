// The manual's table of metrics, from the rows that have a help text.
import { METRIC_GROUPS } from "../../src/telemetry/metric_table.ts";
import { prometheusType } from "../../src/telemetry/prometheus_text.ts";
import type { Names } from "../../src/telemetry/table/metric_names.ts";

function code(names: readonly (Names | undefined)[]): string {
  return names.flatMap((each) => typeof each === "string" ? [each] : Object.keys(each ?? {}))
    .filter((name) => !name.endsWith("_human"))
    .map((name) => `\`${name.replace("#", "N")}\``).join(", ");
}

export function metricTable(): string {
  const lines = METRIC_GROUPS.flatMap((group) =>
    group.rows.filter((row) => row.help !== undefined).map((row) => {
      const { prometheus } = row;
      const family = group.rows.filter((each) =>
        each === row || (prometheus !== undefined && each.prometheus === prometheus)
      );
      const labels = Object.keys({ ...group.labels, ...row.labels }).join(", ");
      const fields = code(family.map((each) => each.info));
      const cells = [
        code([prometheus]),
        prometheus === undefined ? "" : prometheusType(row),
        prometheus === undefined ? "" : labels,
        group.line !== undefined && fields !== "" ? `${group.section}: ${fields}` : fields,
        code(family.map((each) => each.stats)),
        row.help,
      ];
      return `| ${cells.join(" | ")} |`;
    })
  );
  const head = "| Prometheus | type | labels | INFO | STATS | meaning |";
  return [head, "|---|---|---|---|---|---|", ...lines].join("\n");
}
