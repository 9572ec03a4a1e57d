// The table that the benchmarks read: an integer ID and ten float32 columns.
import { ids, writeParquet } from "../../tests/support/data/parquet_files.ts";
import { BY_ID, table } from "../../tests/support/data/versioned_tables.ts";
import { DataDirectory } from "../../tests/support/servers/data_directory.ts";

export const LOADED: readonly string[] = Array.from({ length: 10 }, (_, i) => `f${i}`);

export async function loadFloats(
  server: { readonly port: number },
  rowCount: number,
  ...flags: string[]
): Promise<void> {
  using folder = new DataDirectory();
  const columns = LOADED.map((name) => [name, new Float32Array(rowCount).map(Math.random)]);
  const file = { id: ids(0, rowCount), ...Object.fromEntries(columns) };
  const path = writeParquet(folder, "users.parquet", file);
  await table(0, server, "load", "users", path, ...BY_ID, ...flags);
}

export function randomIds(count: number, rowCount: number): bigint[] {
  return Array.from({ length: count }, () => BigInt(Math.floor(Math.random() * rowCount)));
}
