// `mayfly import` for a Parquet table: loads its rows as hashes, or compares them with the server's.
import { counted } from "../../config/counted.ts";
import { isBug } from "../../process/thread_failure.ts";
import { endpointOf } from "../client/client_options.ts";
import { isAllowed } from "../rows/allowed_checks.ts";
import { missingPartsOf } from "../sources/listed_parts.ts";
import { openTree } from "../sources/source_tree.ts";
import { onStopSignal } from "../stop_signal.ts";
import type { ToolOutput } from "../tool_failure.ts";
import { ProgressLine } from "../transfer/progress_line.ts";
import { describeExpiry } from "./expiring_rows.ts";
import { LoadLock } from "./load_lock.ts";
import { watchRows } from "./lost_rows.ts";
import { RowComparison } from "./row_comparison.ts";
import { RowSource } from "./row_source.ts";
import { RowWriter } from "./row_writer.ts";
import { StaleRows } from "./stale_rows.ts";
import { columnLines, latestLines } from "../rows/summary_lines.ts";
import { ParquetDataset } from "../parquet/parquet_dataset.ts";
import type { TableOptions } from "../rows/table_options.ts";
import { TableTarget } from "../rows/table_target.ts";

/** What was done with the rows, and further lines for the summary. */
interface Outcome {
  readonly headline: string;
  readonly notes: readonly string[];
  readonly differenceCount: number;
}

export async function importHashes(
  path: string,
  options: TableOptions,
  output: ToolOutput,
): Promise<void> {
  using line = new ProgressLine(output.progress);
  using tree = await openTree(path, line);
  const table = new ParquetDataset(path, output.warn, options.key?.columns, tree);
  if (!options.verify && !isAllowed(options, "parts")) refuseMissingParts(table);
  const source = new RowSource(table, options, line);
  using target = await TableTarget.find(endpointOf(options), options.db ?? 0);
  const { headline, notes, differenceCount } =
    await (options.verify ? verify(source, target, options) : load(source, target, options));
  line.clear();
  const details = [...describeColumns(source), ...describeKeys(source), ...notes];
  const lines = [`${path}: ${headline} in ${line.seconds.toFixed(2)} s`, ...details];
  output.print(`${lines.join("\n  ")}\n`);
  if (differenceCount > 0) throw new Error(`found ${counted(differenceCount, "difference")}`);
}

function refuseMissingParts({ path, tree, folder }: ParquetDataset): void {
  const missing = missingPartsOf(tree, folder.lists);
  if (missing === null) return;
  throw new Error(`${path} is suspicious: ${missing}. If that is intended, pass --allow parts`);
}

async function load(
  source: RowSource,
  target: TableTarget,
  options: TableOptions,
): Promise<Outcome> {
  const { replace, ttl, prune } = options;
  const interruption = new AbortController();
  using _signals = onStopSignal(() => interruption.abort(new Error("the import was interrupted")));
  await using lock = prune ? await LoadLock.take(target, source.template) : null;
  target.beforeCall = async () => {
    interruption.signal.throwIfAborted();
    await lock?.renew();
  };
  const checkRows = await watchRows(target);
  const stale = prune ? await StaleRows.find(source, target) : null;
  stale?.check(options);
  const words = [...replace ? ["REPLACE"] : [], ...ttl === undefined ? [] : ["EX", String(ttl)]];
  const writer = new RowWriter(target, source.fields, words);
  const notes: string[] = [];
  try {
    await writer.write(source.batches(target.nodes.length));
    await checkRows(source.keys.all, writer.emptyRows);
    await stale?.remove();
    const expiry = ttl === undefined
      ? await describeExpiry(source.keys.all, target)
      : `the rows expire in ${ttl} s`;
    if (expiry !== null) notes.push(expiry);
  } catch (cause) {
    if (isBug(cause)) throw cause;
    const reason = (cause as Error).message.replace(/\.$/, "");
    const written = `${writer.writtenCount} of ${counted(source.rowCount, "row")}`;
    throw new Error(`${reason}. At least ${written} were written; it is safe to import again`, {
      cause,
    });
  }
  const emptyCount = writer.emptyRows.size;
  if (emptyCount > 0) {
    notes.push(`${counted(emptyCount, "row")} had only nulls, and stored no field`);
  }
  if (stale !== null) {
    notes.push(`--prune deleted ${counted(stale.count, "row")} that the table lacks`);
    if (stale.keptCount > 0) {
      notes.push(
        `--prune kept ${counted(stale.keptCount, "key")} with other fields under rows' keys`,
      );
    }
  }
  const headline = `${counted(writer.writtenCount - emptyCount, "row")} stored`;
  return { headline, notes, differenceCount: 0 };
}

/** Finds what a load with the same flags would change. */
async function verify(
  source: RowSource,
  target: TableTarget,
  { replace, prune }: TableOptions,
): Promise<Outcome> {
  const comparison = new RowComparison(source, replace);
  await comparison.run(target);
  const { equalCount, differences } = comparison;
  if (prune) {
    const stale = await StaleRows.find(source, target);
    for (const key of stale.keyTexts()) differences.add("the table lacks the row", key);
  }
  return {
    headline: `${equalCount} of ${counted(source.rowCount, "row")} equal`,
    notes: differences.lines("different").map((text) => text.trimStart()),
    differenceCount: differences.count,
  };
}

function describeColumns({ table, fields, nullCounts, roundedFields }: RowSource): string[] {
  return columnLines(fields.map((field, i) => {
    const rounding = roundedFields.has(field) ? ", rounded to float32" : "";
    return [field, `${table.typeNameOf(field)}${rounding}, ${counted(nullCounts[i], "null")}`];
  }));
}

function describeKeys({ table, keys, rowCount }: RowSource): string[] {
  const lines = keys.all.blocks.slice(0, 1)
    .map((block) => `the first key is ${JSON.stringify(block.textOf(0))}`);
  if (keys.keptRows === null) return lines;
  return [...lines, ...latestLines(table.rowCount - rowCount, keys.tieCount)];
}
