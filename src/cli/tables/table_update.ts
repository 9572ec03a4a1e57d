// `mayfly table update`: makes a new version from the served one, some changed rows and some deletions.
import type { Schema } from "../../table_format/schema.ts";
import { randomId } from "../../table_format/table_keys.ts";
import { ParquetDataset } from "../parquet/parquet_dataset.ts";
import type { FileTree } from "../sources/file_tree.ts";
import { openTree } from "../sources/source_tree.ts";
import type { ToolOutput } from "../tool_failure.ts";
import { ProgressLine } from "../transfer/progress_line.ts";
import { LoadClaim } from "./load_claim.ts";
import { readBase } from "./served_version.ts";
import { TableClient } from "./table_client.ts";
import { changedColumns, checkSource, type ColumnOptions } from "./update_columns.ts";
import { UpdatedVersion, type UpdateSources } from "./updated_version.ts";
import { checkVersion, type StoreOptions, storeVersion } from "./version_storing.ts";

export interface UpdateOptions extends StoreOptions, ColumnOptions {
  readonly delete?: string;
}

export async function updateTable(
  name: string,
  path: string | undefined,
  options: UpdateOptions,
  output: ToolOutput,
): Promise<void> {
  using line = new ProgressLine(output.progress);
  using downloads = new DisposableStack();
  const trees: [FileTree?, FileTree?] = [];
  for (const [i, source] of [path, options.delete].entries()) {
    if (source !== undefined) trees[i] = downloads.use(await openTree(source, line));
  }
  using client = await TableClient.connect(options);
  await using claim = new LoadClaim(client, name, randomId());
  await claim.take("UPDATE");
  const manifest = await client.manifest(name);
  const served = await readBase(claim, manifest);
  const sources = await claim.checking(() =>
    openSources(path, trees, served.schema, options, output)
  );
  using version = new UpdatedVersion(served, sources, claim, line);
  await checkVersion(version, claim, manifest, served, options);
  // The server may need the space of the downloads.
  downloads.dispose();
  await storeVersion(version, claim, served, options, output);
}

/** `trees` are those of the changes and of the deletions. */
function openSources(
  path: string | undefined,
  trees: readonly [FileTree?, FileTree?],
  schema: Schema,
  options: UpdateOptions,
  { warn }: ToolOutput,
): UpdateSources {
  const { keys, live } = schema;
  // No guess may change the text of a partition that the table has as a string.
  const texts = [...keys, ...schema.columns].filter(({ type }) => type.name === "string")
    .map(({ name }) => name);
  const [changes, deletions] = [path, options.delete].map((source, i) =>
    source === undefined ? null : new ParquetDataset(source, warn, texts, trees[i])
  );
  if (deletions !== null) checkSource(deletions, schema);
  const columns = changes === null ? [] : changedColumns(changes, schema, options);
  return { changes, typed: { keys, columns, ...live && { live } }, deletions };
}
