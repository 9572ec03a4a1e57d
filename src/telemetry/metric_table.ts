// The table of all metrics, and the reports that follow from it: STATS, the history and the
// dashboard's figures. `info_lines.ts`, `prometheus_text.ts` and the manual read the same rows.
import type { MetricSource } from "./metric_source.ts";
import type { Labelled } from "./metrics.ts";
import { COUNTER_ROWS, LABELLED_ROWS, type LabelledRows } from "./table/counters.ts";
import { DISK_GROUPS } from "./table/disk_rows.ts";
import { KEY_GROUPS } from "./table/key_rows.ts";
import { MEMORY_GROUPS } from "./table/memory_rows.ts";
import { group, type Metric, type MetricGroup, section } from "./table/metric_group.ts";
import { quoted } from "./table/metric_names.ts";
import { PERSISTENCE_GROUPS } from "./table/persistence_rows.ts";
import { CLUSTER_GROUPS, SERVER_GROUPS } from "./table/server_rows.ts";
import { TABLE_GROUPS } from "./table/table_rows.ts";
import { UPSTREAM_GROUPS } from "./table/upstream_rows.ts";

type Value = ReturnType<Metric["read"]>;

export const METRIC_GROUPS: readonly MetricGroup[] = [
  section(
    "Stats",
    Object.values(COUNTER_ROWS).map((row, cell) => ({
      ...row,
      read: (source) => source.services.metrics.counterAt(cell),
    })),
  ),
  ...UPSTREAM_GROUPS,
  ...Object.entries(LABELLED_ROWS).map(([name, rows]) => labelledGroup(name as Labelled, rows)),
  ...SERVER_GROUPS,
  ...KEY_GROUPS,
  ...TABLE_GROUPS,
  ...MEMORY_GROUPS,
  ...DISK_GROUPS,
  ...PERSISTENCE_GROUPS,
  ...CLUSTER_GROUPS,
];

/** A table's counters start at 0 before its first read, so that a rate includes that read. */
function labelledCounts(
  { services: { metrics } }: MetricSource,
  name: Labelled,
): Map<string, Record<string, number>> {
  const counts = metrics.labelled(name);
  for (const table of name === "tables" ? metrics.tables.read() : []) {
    const names = Object.keys(LABELLED_ROWS.tables.counters);
    counts.getOrInsert(table.name, Object.fromEntries(names.map((counter) => [counter, 0])));
  }
  return counts;
}

function labelledGroup(name: Labelled, rows: LabelledRows): MetricGroup {
  type Item = readonly [value: string, counters: Record<string, number>];
  const { valueField: info } = rows;
  return group<Item>({
    section: rows.section,
    items: (source) => [...labelledCounts(source, name)],
    labels: { [rows.label]: ([value]) => value },
    line: ([value], index) => rows.line?.(value, index) ?? null,
    rows: [
      ...info === undefined ? [] : [{ info, read: ([value]: Item) => quoted(value) }],
      ...Object.entries(rows.counters).map(([counter, row]) => ({
        ...row,
        read: ([, counters]: Item) => counters[counter],
      })),
    ],
  });
}

/**
 * Calls `visit` for each item of each metric group, with the values of the rows that `isWanted`
 * selects. Groups without such rows are not read.
 */
export function forEachItem(
  source: MetricSource,
  isWanted: (row: Metric, group: MetricGroup) => boolean,
  visit: (values: [Metric, Value][], group: MetricGroup, item: unknown, index: number) => void,
): void {
  for (const each of METRIC_GROUPS) {
    const rows = each.rows.filter((row) => isWanted(row, each));
    if (rows.length === 0) continue;
    each.items(source).forEach((item, index) => {
      visit(rows.map((row) => [row, row.read(item, source)]), each, item, index);
    });
  }
}

type Column = "stats" | "history";

/** The groups with only the rows that have a name in a column, selected on first use. */
const columnGroups: Partial<Record<Column, readonly MetricGroup[]>> = {};

/** Returns the values of the rows that have a name in this column. */
export function valuesByName(
  source: MetricSource,
  column: Column,
): Record<string, NonNullable<Value>> {
  const groups = columnGroups[column] ??= METRIC_GROUPS
    .map(({ items, rows }) => ({ items, rows: rows.filter((row) => row[column] !== undefined) }))
    .filter(({ rows }) => rows.length > 0);
  const result: Record<string, NonNullable<Value>> = {};
  for (const { items, rows } of groups) {
    for (const item of items(source)) {
      for (const row of rows) {
        const names = row[column]!, value = row.read(item, source);
        if (value === null) continue;
        if (typeof names === "string") result[names] = value;
        else for (const name in names) result[name] = names[name](value as number);
      }
    }
  }
  return result;
}

/** Returns the table's part of the dashboard's `now` message. Lists without items are left out. */
export function dashboardValues(source: MetricSource): Record<string, unknown> {
  const result: Record<string, unknown> = {};
  forEachItem(source, (row) => row.dashboard !== undefined, (values) => {
    for (const [row, value] of values) {
      const [outer, inner] = row.dashboard!.split(".");
      result[outer] = inner === undefined ? value : { ...result[outer] as object, [inner]: value };
    }
  });
  for (const { dashboard, items } of METRIC_GROUPS) {
    const list = dashboard === undefined ? [] : items(source);
    if (list.length > 0) result[dashboard!] = list;
  }
  return result;
}
