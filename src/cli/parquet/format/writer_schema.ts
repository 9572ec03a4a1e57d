// What a Parquet file's writer says about its columns, in addition to Parquet's own schema.
import type { FileMetaData } from "hyparquet";
import type { Column, ColumnType } from "../column.ts";
import { arrowTypes } from "./arrow_schema.ts";
import { pandasTypes, parsePandasMetadata, rangeColumns } from "./pandas_columns.ts";
import { sparkTypes } from "./spark_schema.ts";

export const SPARK_SCHEMA_KEY = "org.apache.spark.sql.parquet.row.metadata";

export interface WriterSchema {
  /** These include partition columns, which the file does not store. */
  readonly types: ReadonlyMap<string, ColumnType>;
  /** The columns whose values follow from the metadata. */
  readonly generated: readonly Column[];
}

/** Throws if the writer's metadata is corrupt. */
export function writerSchemaOf(metadata: FileMetaData): WriterSchema {
  const pandas = parsed(metadata, "pandas", (json) => {
    const described = parsePandasMetadata(json);
    const generated = rangeColumns(described, Number(metadata.num_rows));
    return { types: pandasTypes(described), generated };
  });
  // Arrow's types win, because a table keeps pandas' metadata when its columns are converted.
  const types = new Map([
    ...pandas?.types ?? [],
    ...parsed(metadata, SPARK_SCHEMA_KEY, sparkTypes) ?? [],
    ...parsed(metadata, "ARROW:schema", arrowTypes) ?? [],
  ]);
  return { types, generated: pandas?.generated ?? [] };
}

/** Returns an entry of the footer, which may be empty. */
export function valueOf(metadata: FileMetaData, key: string): string | undefined {
  const pair = metadata.key_value_metadata?.find((it) => it.key === key);
  return pair && (pair.value ?? "");
}

function parsed<Result>(
  metadata: FileMetaData,
  key: string,
  parse: (value: string) => Result,
): Result | null {
  const value = valueOf(metadata, key);
  try {
    return value ? parse(value) : null;
  } catch (cause) {
    const { message } = cause as Error;
    throw new Error(`its metadata ${JSON.stringify(key)} is corrupt (${message})`, { cause });
  }
}
