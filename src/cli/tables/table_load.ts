// `mayfly table load`: checks a file, stores it as a new version, and switches to it.
import { randomId } from "../../table_format/table_keys.ts";
import type { ToolOutput } from "../tool_failure.ts";
import { ProgressLine } from "../transfer/progress_line.ts";
import { missingKeyError } from "../rows/column_choice.ts";
import { ParquetDataset } from "../parquet/parquet_dataset.ts";
import { openTree } from "../sources/source_tree.ts";
import { inServedOrder } from "./column_order.ts";
import { EncodedVersion } from "./encoded_version.ts";
import { withLiveColumns } from "./live_declaration.ts";
import type { LiveOptions } from "./live_options.ts";
import { LoadClaim } from "./load_claim.ts";
import { withServedTypes } from "./served_types.ts";
import { findServed } from "./served_version.ts";
import { TableClient } from "./table_client.ts";
import { typedColumns } from "./typed_columns.ts";
import { checkVersion, type StoreOptions, storeVersion } from "./version_storing.ts";

export interface LoadOptions extends StoreOptions, LiveOptions {
  readonly key?: readonly string[];
  readonly columns?: readonly string[];
}

export async function loadTable(
  name: string,
  path: string,
  options: LoadOptions,
  output: ToolOutput,
): Promise<void> {
  using line = new ProgressLine(output.progress);
  using tree = await openTree(path, line);
  const table = new ParquetDataset(path, output.warn, options.key, tree);
  if (options.key === undefined) throw missingKeyError(table, (column) => column);
  const own = withLiveColumns(typedColumns(table, options.key, options.columns), options);
  using client = await TableClient.connect(options);
  await using claim = new LoadClaim(client, name, randomId());
  await claim.take();
  const manifest = await client.manifest(name);
  const served = await findServed(claim, manifest);
  // `--force` does not ask for other types, because a job may pass it every night.
  const former = options.allow?.includes("types") ? undefined : served?.schema;
  const typed = await withServedTypes(own, table, former, claim.signal);
  const ordered = served === null ? typed : inServedOrder(typed, table, options, served.schema);
  using version = new EncodedVersion(table, ordered, claim.id, line);
  await checkVersion(version, claim, manifest, served, options);
  // The server may need the space of a download.
  tree[Symbol.dispose]();
  await storeVersion(version, claim, served, options, output);
}
