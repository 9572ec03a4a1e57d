// The rows of the metric table. A row has a reader and public names, and a group has the rows that
// read the same items.
import type { MetricSource } from "../metric_source.ts";
import type { MetricNames } from "./metric_names.ts";

export interface Metric<Item = unknown> extends MetricNames {
  /**
   * Returns the metric's value, or null if it has none at present. A Prometheus metric must be a
   * number or a `Distribution`.
   */
  read(item: Item, source: MetricSource): number | string | object | null;
}

export interface MetricGroup<Item = unknown> {
  /** The title of the INFO section. */
  readonly section?: string;
  /**
   * Returns the things that the rows describe, such as databases, namespaces or the server itself.
   * A feature that is switched off has no items.
   */
  items(source: MetricSource): readonly Item[];
  /** The Prometheus labels of an item. */
  readonly labels?: Readonly<
    Record<string, { of(item: Item, index: number): string | number }["of"]>
  >;
  /**
   * Returns the name of an item's INFO line, or null to omit the line. The line's fields have the
   * rows' `info` names.
   */
  line?(item: Item, index: number): string | null;
  /** The field of the dashboard's `now` message that lists the items. */
  readonly dashboard?: string;
  readonly rows: readonly Metric<Item>[];
}

/**
 * The value of a histogram or summary, in seconds. `counts` is cumulative, with one element per
 * edge.
 */
export interface Distribution {
  readonly edgesS?: readonly number[];
  readonly counts?: readonly number[];
  readonly count: number;
  readonly sumS: number;
}

/** Infers the type of the items for the rows. */
export function group<Item>(definition: MetricGroup<Item>): MetricGroup {
  return definition;
}

/** A group of figures that exist once per server. */
export function section(title: string, rows: readonly Metric<MetricSource>[]): MetricGroup {
  return group({ section: title, items: (source) => [source], rows });
}

/**
 * Returns constant INFO fields for events that never happen here. Dashboards for Redis draw these
 * fields, and some fail without them.
 */
export function zeros(names: string): Metric[] {
  return names.split(/\s+/).map((info) => ({
    info,
    read: info.endsWith("kbps") ? () => "0.00" : () => 0,
  }));
}

/** Returns a reader of one of the store's totals. V8 compiles all such readers only once. */
export function total(name: keyof MetricSource["totals"]): (source: MetricSource) => number {
  return (source) => source.totals[name];
}

export function ratio(part: number, whole: number): number {
  return whole === 0 ? 0 : part / whole;
}

export function sumOf<Item>(items: readonly Item[], read: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + read(item), 0);
}
