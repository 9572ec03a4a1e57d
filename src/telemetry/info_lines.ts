// INFO's lines for the metric table. A section's field names are encoded on its first use.
import { createLabel, type Label, type TextBuffer } from "../bytes/text_buffer.ts";
import type { MetricSource } from "./metric_source.ts";
import { METRIC_GROUPS } from "./metric_table.ts";
import type { Metric, MetricGroup } from "./table/metric_group.ts";
import { type Format, plain } from "./table/metric_names.ts";

export type InfoLine = readonly [name: string, value: string | number];

interface InfoField {
  /** Null if the field shows the same value as the previous one. */
  readonly read: Metric["read"] | null;
  readonly format: Format | null;
  /** The part of the name before a `#`, which stands for the item's index. */
  readonly beforeIndex: Label | null;
  /** The rest of the name, with the `:` or `=` that follows it. */
  readonly label: Label;
}

interface InfoGroup {
  readonly items: MetricGroup["items"];
  readonly line: MetricGroup["line"];
  readonly fields: readonly InfoField[];
}

const COLON = createLabel(":");
const COMMA = createLabel(",");
const sections = new Map<string, readonly InfoGroup[]>();
const lineLabels = new Map<string, Label>();

/** Writes a line that is not in the table. Its name is kept, so clients must not choose it. */
export function writeInfoLine(text: TextBuffer, name: string, value: string | number): void {
  let label = lineLabels.get(name);
  if (label === undefined) lineLabels.set(name, label = createLabel(`${name}:`));
  writeValue(text.label(label), value).crlf();
}

/** Writes the table's lines for one section. */
export function writeInfoSection(text: TextBuffer, source: MetricSource, title: string): void {
  let groups = sections.get(title);
  if (groups === undefined) sections.set(title, groups = selectGroups(title));
  for (const group of groups) {
    const items = group.items(source);
    for (let index = 0; index < items.length; index++) {
      writeItem(text, source, group, items[index], index);
    }
  }
}

/** Writes one line per field, or a single line if the group names it. */
function writeItem(
  text: TextBuffer,
  source: MetricSource,
  { line, fields }: InfoGroup,
  item: unknown,
  index: number,
): void {
  const lineName = line?.(item, index), isOneLine = lineName !== undefined;
  if (lineName === null) return;
  if (isOneLine) text.text(lineName).label(COLON);
  const start = text.length;
  let value: string | number | null = null;
  for (const { read, format, beforeIndex, label } of fields) {
    if (read !== null) value = read(item, source) as string | number | null;
    if (value === null) continue;
    if (isOneLine && text.length > start) text.label(COMMA);
    if (beforeIndex !== null) text.label(beforeIndex).number(index);
    writeValue(text.label(label), format === null ? value : format(value as number));
    if (!isOneLine) text.crlf();
  }
  if (isOneLine) text.crlf();
}

function writeValue(text: TextBuffer, value: string | number): TextBuffer {
  return typeof value === "number" ? text.number(value) : text.text(value, withoutLineBreaks);
}

/** Replaces line breaks, which a path may contain, with spaces. */
function withoutLineBreaks(value: string): string {
  return value.replace(/[\p{Cc}\p{Zl}\p{Zp}]/gu, " ");
}

function selectGroups(title: string): InfoGroup[] {
  return METRIC_GROUPS.map(({ items, line, rows, section }) => ({
    items,
    line,
    fields: rows.filter((row) => (row.section ?? section) === title)
      .flatMap((row) => fieldsOf(row, line === undefined ? ":" : "=")),
  })).filter(({ fields }) => fields.length > 0);
}

function fieldsOf({ info = {}, read }: Metric, separator: string): InfoField[] {
  const names = typeof info === "string" ? [[info, plain] as const] : Object.entries(info);
  return names.map(([name, format], i) => {
    const indexAt = name.indexOf("#");
    return {
      read: i === 0 ? read : null,
      format: format === plain ? null : format,
      beforeIndex: indexAt < 0 ? null : createLabel(name.slice(0, indexAt)),
      label: createLabel(name.slice(indexAt + 1) + separator),
    };
  });
}
