// INFO's lines for the metric table. A section's field names are encoded on its first use.
//
// Most fields are counters of rare events. A group's lines are therefore encoded in advance with all
// values 0, and the text between two other values is copied in one piece.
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
  /** The field's range in its group's template, and the range of its value. */
  readonly start: number;
  readonly valueStart: number;
  readonly valueEnd: number;
  readonly end: number;
  /** The position of a `#` in the name, which stands for the item's index, or −1. */
  readonly indexAt: number;
}

interface InfoGroup {
  readonly items: MetricGroup["items"];
  readonly line: MetricGroup["line"];
  /** The fields' labels are adjacent, and together form the template. */
  readonly fields: readonly InfoField[];
}

const COLON = createLabel(":");
const sections = new Map<string, readonly InfoGroup[]>();
const lineLabels = new Map<string, Label>();

/** Writes lines that are not in the table. Their names are kept, so clients must not choose them. */
export function writeInfoLines(text: TextBuffer, lines: readonly InfoLine[]): void {
  for (const line of lines) {
    let label = lineLabels.get(line[0]);
    if (label === undefined) lineLabels.set(line[0], label = createLabel(`${line[0]}:`));
    writeValue(text.label(label), line[1]).crlf();
  }
}

/** Writes the table's lines for one section. */
export function writeInfoSection(text: TextBuffer, source: MetricSource, title: string): void {
  let groups = sections.get(title);
  if (groups === undefined) sections.set(title, groups = selectGroups(title));
  for (const { items, line, fields } of groups) {
    const all = items(source);
    for (let index = 0; index < all.length; index++) {
      const item = all[index], lineName = line?.(item, index);
      if (lineName === null) continue;
      if (lineName !== undefined) text.text(lineName).label(COLON);
      const start = text.length;
      writeFields(text, source, fields, item, index);
      if (lineName === undefined) continue;
      // Remove the last field's comma.
      if (text.length > start) text.length--;
      text.crlf();
    }
  }
}

/** Writes the template with the item's values. Fields without a value are left out. */
function writeFields(
  text: TextBuffer,
  source: MetricSource,
  fields: readonly InfoField[],
  item: unknown,
  index: number,
): void {
  let start = fields[0].start, value: string | number | null = null;
  for (let i = 0; i < fields.length; i++) {
    const field = fields[i], { read, format, indexAt } = field;
    if (read !== null) value = read(item, source) as string | number | null;
    if (value === null) {
      text.label({ start, end: field.start });
      start = field.end;
      continue;
    }
    if (indexAt >= 0) {
      text.label({ start, end: indexAt }).number(index);
      start = indexAt + 1;
    }
    if (typeof value === "number" && value === 0) continue;
    text.label({ start, end: field.valueStart });
    writeValue(text, format === null ? value : format(value as number));
    start = field.valueEnd;
  }
  text.label({ start, end: fields[fields.length - 1].end });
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
      .flatMap((row) => fieldsOf(row, line !== undefined)),
  })).filter(({ fields }) => fields.length > 0);
}

function fieldsOf({ info = {}, read }: Metric, isOneLine: boolean): InfoField[] {
  const names = typeof info === "string" ? [[info, plain] as const] : Object.entries(info);
  return names.map(([name, format], i) => {
    const { start, end: valueStart } = createLabel(name + (isOneLine ? "=" : ":"));
    return {
      read: i === 0 ? read : null,
      format: format === plain ? null : format,
      start,
      valueStart,
      valueEnd: createLabel(`${format(0)}`).end,
      end: createLabel(isOneLine ? "," : "\r\n").end,
      indexAt: name.includes("#") ? start + name.indexOf("#") : -1,
    };
  });
}
