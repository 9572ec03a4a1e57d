// The summary of a load or an update.
import { counted } from "../../config/counted.ts";
import { formatMemorySize } from "../../config/memory_size.ts";
import { templateText } from "../../table_format/live_columns.ts";
import type { Version } from "../../table_format/manifest.ts";
import { type Schema, type TableColumn, typeTextOf } from "../../table_format/schema.ts";
import { columnLines } from "../rows/summary_lines.ts";
import type { NewVersion } from "./new_version.ts";
import type { ServedVersion } from "./served_version.ts";

/** Each line also has the served version's facts, where those differ. */
export function describeVersion(
  version: NewVersion,
  bytes: number,
  served: ServedVersion | null,
): string[] {
  const { schema, rowCount } = version;
  const compared = (text: string, old: string | undefined): string =>
    served === null || text === old ? text : `${text} (version ${served.number}: ${old ?? "none"})`;
  const sizeOf = ({ rowCount, bytes }: Pick<Version, "rowCount" | "bytes">): string =>
    `${counted(rowCount, "row")}, ${formatMemorySize(bytes)}`;
  const texts = textsOf(schema);
  const old = served === null ? new Map<string, string>() : textsOf(served.schema);
  const names = [...new Set([...texts.keys(), ...old.keys()])];
  return [
    served === null
      ? sizeOf({ rowCount, bytes })
      : `${sizeOf({ rowCount, bytes })} (version ${served.number}: ${sizeOf(served)})`,
    ...columnLines(names.map((it) => [it, compared(texts.get(it) ?? "dropped", old.get(it))])),
    ...[...version.unevenColumns].map(([name, reason]) =>
      `a matrix cannot take ${JSON.stringify(name)}: ${reason}`
    ),
    ...version.notes,
  ];
}

function textsOf(schema: Schema): Map<string, string> {
  const texts = new Map([
    ...schema.keys.map((it) => [it.name, `${typeTextOf(it)}, key`] as const),
    ...schema.columns.map((it) => [it.name, valuesText(it)] as const),
  ]);
  for (const it of schema.live?.columns ?? []) {
    texts.set(
      it.name,
      `${texts.get(it.name) ?? typeTextOf(it)}, live from ${templateText(schema)}`,
    );
  }
  return texts;
}

function valuesText(column: TableColumn): string {
  const blank = column.isBlank ? ", and no values" : "";
  return `${typeTextOf(column)}, ${counted(column.nullCount, "null")}${blank}`;
}
