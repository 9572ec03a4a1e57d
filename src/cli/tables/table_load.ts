// `mayfly table load`: checks a file, stores it as a new version, and switches to it.
import { setImmediate } from "node:timers/promises";
import { counted } from "../../config/counted.ts";
import { formatMemorySize } from "../../config/memory_size.ts";
import { isBug } from "../../process/thread_failure.ts";
import { templateText } from "../../tables/live_columns.ts";
import { hasFiles, type Manifest, type Version } from "../../tables/manifest.ts";
import type { Schema, TableColumn } from "../../tables/schema.ts";
import { randomId } from "../../tables/table_keys.ts";
import type { ToolOutput } from "../tool_failure.ts";
import { ProgressLine } from "../transfer/progress_line.ts";
import { type CheckOptions, isAllowed } from "../rows/allowed_checks.ts";
import { missingKeyError } from "../rows/column_choice.ts";
import { columnLines, latestLines } from "../rows/summary_lines.ts";
import { RowRate } from "../rows/row_rate.ts";
import { ParquetDataset } from "../parquet/parquet_dataset.ts";
import { openTree } from "../sources/source_tree.ts";
import { inServedOrder } from "./column_order.ts";
import { EncodedVersion } from "./encoded_version.ts";
import { uploadFile } from "./file_upload.ts";
import { withLiveColumns } from "./live_declaration.ts";
import type { LiveOptions } from "./live_options.ts";
import { LoadClaim } from "./load_claim.ts";
import { withServedTypes } from "./served_types.ts";
import { findServed, type ServedVersion } from "./served_version.ts";
import { NEEDS_FILES, type ServerOptions, TableClient } from "./table_client.ts";
import { typedColumns } from "./typed_columns.ts";
import { doubtsAbout, textOf } from "./version_doubts.ts";

const SHOWN_DOUBTS_MAX = 10;

export interface LoadOptions extends ServerOptions, LiveOptions, CheckOptions {
  readonly key?: readonly string[];
  readonly columns?: readonly string[];
  readonly latest?: readonly string[];
  readonly rate?: number;
  /** In seconds. */
  readonly maxAge?: number;
  readonly version?: number;
  readonly keep?: number;
  readonly switch: boolean;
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
  if (!hasFiles(manifest)) throw new Error(NEEDS_FILES);
  const served = await findServed(client, name, claim.id);
  // `--force` does not ask for other types, because a job may pass it every night.
  const former = options.allow?.includes("types") ? undefined : served?.schema;
  const typed = await withServedTypes(own, table, former, claim.signal);
  const ordered = served === null ? typed : inServedOrder(typed, table, options, served.schema);
  using version = new EncodedVersion(table, ordered, claim.id, line);
  claim.progress = () => version.progress;
  await check(version, claim, manifest, served, options);
  refuseDoubts(version, claim, served, options);
  // The server may need the space of a download.
  tree[Symbol.dispose]();
  claim.sparesReaders = served !== null;
  const warn = (text: string): void => {
    line.clear();
    output.warn(text);
  };
  const rate = new RowRate(options.rate);
  claim.signal.throwIfAborted();
  const { bytes, number } = await claim.despiteFailover(async () => {
    const bytes = await uploadFile(version, claim, rate, warn).catch((cause) => {
      if (isBug(cause)) throw cause;
      const reason = (cause as Error).message.replace(/\.$/, "");
      throw new Error(`${reason}. The new version was not switched to`, { cause });
    });
    return { bytes, number: await commit(version, claim, bytes, options) };
  });
  line.clear();
  const state = options.switch ? "is served" : "is staged";
  const headline = `${name}: version ${number} ${state}, loaded in ${line.seconds.toFixed(2)} s`;
  output.print(`${[headline, ...describe(version, bytes, served)].join("\n  ")}\n`);
}

/** Checks the flags, and reads the whole source. */
async function check(
  version: EncodedVersion,
  claim: LoadClaim,
  manifest: Manifest,
  served: ServedVersion | null,
  options: LoadOptions,
): Promise<void> {
  try {
    if (options.version !== undefined && options.version <= manifest.lastNumber) {
      throw new Error(`--version must be above ${manifest.lastNumber}, the table's last number`);
    }
    await version.read({
      ...options,
      allowsTies: isAllowed(options, "ties"),
      sample: served?.sample ?? null,
      signal: claim.signal,
      onProgress: () => claim.noteProgress(version.isChecking ? "checking" : "reading"),
    });
  } catch (error) {
    // The error may quote a row.
    if (!claim.signal.aborted) claim.refusal = "its source or its flags failed a check";
    throw error;
  }
}

function refuseDoubts(
  version: EncodedVersion,
  claim: LoadClaim,
  served: ServedVersion | null,
  options: CheckOptions,
): void {
  const doubts = doubtsAbout(version, served).filter(({ check }) => !isAllowed(options, check));
  if (doubts.length === 0) return;
  const shown = doubts.slice(0, SHOWN_DOUBTS_MAX);
  const more = doubts.length > shown.length ? `; and ${doubts.length - shown.length} more` : "";
  claim.refusal = `it is suspicious: ${shown.map(({ text }) => text).join("; ")}${more}`;
  const texts = shown.map(({ text, example = "" }) => text + example);
  const beside = served === null ? "" : ` beside version ${served.number}, which stays served`;
  const checks = [...new Set(doubts.map(({ check }) => check))];
  throw new Error(
    `${version.table.path} is suspicious${beside}: ${texts.join("; ")}${more}. ` +
      `If that is intended, pass --allow ${checks.join(",")}`,
  );
}

/** Returns the version's number. */
async function commit(
  version: EncodedVersion,
  claim: LoadClaim,
  bytes: number,
  { version: chosen, maxAge, keep, switch: switches }: LoadOptions,
): Promise<number> {
  const committed = claim.commit([
    version.plan.pageCount,
    bytes,
    version.rowCount,
    ...chosen === undefined ? [] : ["VERSION", chosen],
    ...maxAge === undefined ? [] : ["MAXAGE", maxAge],
    ...switches ? [] : ["STAGE"],
    ...keep === 1 ? ["ONLY"] : keep !== undefined ? ["KEEP", keep] : [],
  ]);
  // Freeing the temporary file takes about as long as the server's part. A cluster may need it again.
  const freed = claim.client.target.map === null &&
    setImmediate().then(() => version[Symbol.dispose]());
  const [number] = await Promise.all([committed, freed]);
  return number;
}

/** Each line also has the served version's facts, where those differ. */
function describe(version: EncodedVersion, bytes: number, served: ServedVersion | null): string[] {
  const { table, schema, kept, rowCount } = version;
  const compared = (text: string, old: string | undefined): string =>
    served === null || text === old ? text : `${text} (version ${served.number}: ${old ?? "none"})`;
  const sizeOf = ({ rowCount, bytes }: Pick<Version, "rowCount" | "bytes">): string =>
    `${counted(rowCount, "row")}, ${formatMemorySize(bytes)}`;
  const texts = textsOf(schema);
  const old = served === null ? new Map<string, string>() : textsOf(served.schema);
  const names = [...new Set([...texts.keys(), ...old.keys()])];
  const lines = [
    served === null
      ? sizeOf({ rowCount, bytes })
      : `${sizeOf({ rowCount, bytes })} (version ${served.number}: ${sizeOf(served)})`,
    ...columnLines(names.map((it) => [it, compared(texts.get(it) ?? "dropped", old.get(it))])),
    ...[...version.unevenColumns].map(([name, reason]) =>
      `a matrix cannot take ${JSON.stringify(name)}: ${reason}`
    ),
  ];
  return kept === null
    ? lines
    : [...lines, ...latestLines(table.rowCount - rowCount, kept.tieCount)];
}

function textsOf(schema: Schema): Map<string, string> {
  const texts = new Map([
    ...schema.keys.map((it) => [it.name, `${textOf(it)}, key`] as const),
    ...schema.columns.map((it) => [it.name, valuesText(it)] as const),
  ]);
  for (const it of schema.live?.columns ?? []) {
    texts.set(it.name, `${texts.get(it.name) ?? textOf(it)}, live from ${templateText(schema)}`);
  }
  return texts;
}

function valuesText(column: TableColumn): string {
  const blank = column.isBlank ? ", and no values" : "";
  return `${textOf(column)}, ${counted(column.nullCount, "null")}${blank}`;
}
