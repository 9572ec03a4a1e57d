// The table of all metrics, and the reports that follow from it: INFO's lines, STATS, and the
// dashboard's figures. `prometheus_text.ts` and the manual read the same rows.
import type { MetricSource } from "./metric_source.ts";
import type { Counter, Labelled } from "./metrics.ts";
import { COUNTER_ROWS, LABELLED_ROWS, type LabelledRows } from "./table/counters.ts";
import { DISK_GROUPS } from "./table/disk_rows.ts";
import { KEY_GROUPS } from "./table/key_rows.ts";
import { MEMORY_GROUPS } from "./table/memory_rows.ts";
import { group, type Metric, type MetricGroup, section } from "./table/metric_group.ts";
import { type Names, quoted } from "./table/metric_names.ts";
import { PERSISTENCE_GROUPS } from "./table/persistence_rows.ts";
import { CLUSTER_GROUPS, SERVER_GROUPS } from "./table/server_rows.ts";

export type InfoLine = readonly [name: string, value: string | number];
type Value = ReturnType<Metric["read"]>;

export const METRIC_GROUPS: readonly MetricGroup[] = [
  section(
    "Stats",
    Object.entries(COUNTER_ROWS).map(([name, row]) => ({
      ...row,
      read: (source) => source.counter(name as Counter),
    })),
  ),
  ...Object.entries(LABELLED_ROWS).map(([name, rows]) => labelledGroup(name as Labelled, rows)),
  ...SERVER_GROUPS,
  ...KEY_GROUPS,
  ...MEMORY_GROUPS,
  ...DISK_GROUPS,
  ...PERSISTENCE_GROUPS,
  ...CLUSTER_GROUPS,
];

function labelledGroup(name: Labelled, rows: LabelledRows): MetricGroup {
  type Item = readonly [value: string, counters: Record<string, number>];
  const { valueField: info } = rows;
  return group<Item>({
    section: rows.section,
    items: (source) => [...source.services.metrics.labelled(name)],
    labels: { [rows.label]: ([value]) => value },
    line: ([value], index) => rows.line(value, index),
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

function named(names: Names, value: Value): [string, NonNullable<Value>][] {
  if (value === null) return [];
  if (typeof names === "string") return [[names, value]];
  return Object.entries(names).map(([name, format]) => [name, format(value as number)]);
}

/** A row's field in INFO. A `#` in its name stands for the item's index. */
interface InfoField {
  readonly name: string;
  /** The start of its line. */
  readonly label: string;
  readonly isNumbered: boolean;
  readonly format: ((value: number) => string | number) | null;
}

interface InfoGroup {
  readonly group: MetricGroup;
  readonly rows: readonly { readonly read: Metric["read"]; readonly fields: InfoField[] }[];
}

/** The rows of each section, selected on first use. */
const infoGroups = new Map<string, InfoGroup[]>();

function selectInfoGroups(title: string): InfoGroup[] {
  const fieldsOf = (names: Names) =>
    (typeof names === "string" ? [[names, null] as const] : Object.entries(names))
      .map(([name, format]) => ({
        name,
        label: `${name}:`,
        isNumbered: name.includes("#"),
        format,
      }));
  return METRIC_GROUPS.map((group) => ({
    group,
    rows: group.rows
      .filter(({ info, section }) => info !== undefined && (section ?? group.section) === title)
      .map(({ read, info }) => ({ read, fields: fieldsOf(info!) })),
  })).filter(({ rows }) => rows.length > 0);
}

/** Returns a value with its line breaks, as a path may have them, replaced by spaces. */
export function infoValue(value: string | number): string | number {
  if (typeof value !== "string" || !/[^ -~]/.test(value)) return value;
  return value.replace(/[\p{Cc}\p{Zl}\p{Zp}]/gu, " ");
}

/** Returns the table's lines for one section of INFO. */
export function infoLines(source: MetricSource, title: string): string {
  let text = "";
  if (!infoGroups.has(title)) infoGroups.set(title, selectInfoGroups(title));
  for (const { group, rows } of infoGroups.get(title)!) {
    group.items(source).forEach((item, index) => {
      const lineName = group.line?.(item, index);
      if (lineName === null) return;
      let joined = "";
      for (const { read, fields } of rows) {
        const value = read(item, source) as string | number | null;
        if (value === null) continue;
        for (const { name, label, isNumbered, format } of fields) {
          const shown = format === null ? value : format(value as number);
          if (lineName !== undefined) joined += `${joined === "" ? "" : ","}${name}=${shown}`;
          else {text += (isNumbered ? label.replace("#", `${index}`) : label) +
              `${infoValue(shown)}\r\n`;}
        }
      }
      if (lineName !== undefined) text += `${lineName}:${infoValue(joined)}\r\n`;
    });
  }
  return text;
}

/** Returns the values of the rows that have a name in this column. */
export function valuesByName(
  source: MetricSource,
  column: "stats" | "history",
): Record<string, NonNullable<Value>> {
  const result = {};
  forEachItem(source, (row) => row[column] !== undefined, (values) => {
    const pairs = values.flatMap(([row, value]) => named(row[column]!, value));
    Object.assign(result, Object.fromEntries(pairs));
  });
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
