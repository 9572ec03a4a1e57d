// The columns' types in Spark's metadata that Parquet's schema shows as plain integers.
import { type ColumnType, DURATION, unsupported } from "../column.ts";

interface SparkSchema {
  readonly fields: readonly { readonly name: string; readonly type: unknown }[];
}

/** Spark stores these as microseconds. Its other intervals count months. */
const DAY_TIME_INTERVAL = /^interval (?:day|hour|minute|second)/;

export function sparkTypes(json: string): Map<string, ColumnType> {
  const { fields }: SparkSchema = JSON.parse(json);
  const types = new Map<string, ColumnType>();
  for (const { name, type } of fields) {
    if (typeof type !== "string" || !type.startsWith("interval")) continue;
    types.set(name, DAY_TIME_INTERVAL.test(type) ? { ...DURATION, digits: 6 } : unsupported(type));
  }
  return types;
}
