// The table that the benchmarks read: an integer ID and float32 columns.
import { ids, writeParquet } from "../../tests/support/data/parquet_files.ts";
import { BY_ID, table } from "../../tests/support/data/versioned_tables.ts";
import { DataDirectory } from "../../tests/support/servers/data_directory.ts";

export const LOADED: readonly string[] = namesOf(10);

function namesOf(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `f${i}`);
}

export async function loadFloats(
  server: { readonly port: number },
  rowCount: number,
  columnCount: number = LOADED.length,
  ...flags: string[]
): Promise<void> {
  using folder = new DataDirectory();
  const columns = namesOf(columnCount).map((
    name,
  ) => [name, new Float32Array(rowCount).map(Math.random)]);
  const file = { id: ids(0, rowCount), ...Object.fromEntries(columns) };
  const path = writeParquet(folder, "users.parquet", file);
  await table(0, server, "load", "users", path, ...BY_ID, ...flags);
}

export function randomIds(count: number, rowCount: number): bigint[] {
  return Array.from({ length: count }, () => BigInt(Math.floor(Math.random() * rowCount)));
}
