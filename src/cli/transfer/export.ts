// `mayfly export`: writes the keys of a running server to an RDB file that Redis can load.
import { dirname } from "node:path";
import { Command, Option } from "commander";
import { counted } from "../../config/counted.ts";
import { SUBCOMMANDS } from "../../config/subcommands.ts";
import { isTableKey } from "../../config/table_prefix.ts";
import { CollectionWriter } from "../../rdb/collection_writer.ts";
import {
  type ConversionListener,
  FILE_FORMATS,
  type FileFormat,
  payloadFor,
  UNPADDED_HEADER,
} from "../../rdb/file_formats.ts";
import { RdbFileWriter } from "../../rdb/file_writer.ts";
import { endpointOf } from "../client/client_options.ts";
import { READ_STRAY_KEYS, strayKeyFilter } from "../cluster/stray_keys.ts";
import { keyMatcher } from "./file_source.ts";
import { EXPORTED_PARTS, type LargeKey } from "./import_source.ts";
import { LiveSource } from "./live_source.ts";
import { NewFile } from "./new_file.ts";
import { ProgressLine } from "./progress_line.ts";
import type { KeyConsumer, SourceReader } from "./server_source.ts";
import { findSourceNodes, singleNode } from "./source_nodes.ts";
import { stringIn, TableInventory } from "./table_inventory.ts";
import { isCopyable } from "./table_selection.ts";
import type { ToolOutput } from "../tool_failure.ts";
import { addTransferOptions, type TransferOptions } from "./transfer_options.ts";

interface ExportOptions extends TransferOptions {
  readonly format: FileFormat;
  readonly strayKeys?: true;
  readonly nodeOnly?: true;
}

/**
 * The connections per server. With several, the server keeps replying while the tool writes earlier
 * replies.
 */
const CONNECTIONS = 8;
const KEYS_PER_REPORT = 500;
const NO_PRODUCERS = "the stream was written, but its IDMP records need --format redis-8.8";
const NO_INDEX = "is not exported: create it again after an import (see --skip indexes)";
/** The servers that load a format, but abort on its form of a length. See `back_lengths.ts`. */
const ABORTS: Readonly<Partial<Record<FileFormat, string>>> = {
  portable:
    "servers before Redis 8.8 and Valkey 9.1 may reject this file or abort: for Redis 7.0 " +
    "and Valkey 9.0, pass --format redis-7.0",
  "redis-7.0": "Redis 8.8 and Valkey 9.1 abort on this format: for them, pass --format " +
    "redis-8.8 or valkey-9",
  "valkey-9":
    "Valkey 9.0 aborts on this format, which is for 9.1: for 9.0, pass --format redis-7.0",
};
const decoder = new TextDecoder();

/**
 * Creates the command. It fails unless the file has everything that the flags select. The
 * evictions and search indexes that a scan misses cause only warnings, because a healthy cache has both.
 */
export function exportCommand(output: ToolOutput): Command {
  return addTransferOptions(new Command("export"), EXPORTED_PARTS)
    .description(SUBCOMMANDS.export)
    .argument("<file>", "the file to write, such as dump.rdb")
    .addOption(
      new Option("--format <server>", "the server that will load the file")
        .choices(Object.keys(FILE_FORMATS)).default("portable"),
    )
    .option("--node-only", "only this node's keys, instead of those of its whole cluster")
    .option("--stray-keys", "only a cluster node's keys in slots that its group does not own")
    .action(async (path: string, options: ExportOptions) => {
      const { db = null, match = null, skip = [], strayKeys, format } = options;
      const endpoint = endpointOf(options);
      const node = strayKeys ? { ...endpoint, setup: READ_STRAY_KEYS } : endpoint;
      const isOneNode = strayKeys ?? options.nodeOnly ?? false;
      const servers = await (isOneNode ? singleNode : findSourceNodes)(node);
      const strays = strayKeys &&
        {
          filter: await strayKeyFilter(endpoint),
          skip: [...skip, "stray-keys", "indexes", "point-in-time"] as const,
        };
      const source = new LiveSource(servers, { database: db, match, skip, ...strays });
      source.onIndex = (name) =>
        output.warn(`the search index ${JSON.stringify(name)} ${NO_INDEX}`);
      try {
        output.print(await exportTo(path, await source.open(), format, output, isOneNode));
      } finally {
        source.close();
      }
      const { count } = source.skipped;
      if (count > 0) throw new Error(`${path} is incomplete: ${count} skipped`);
    });
}

/** Writes the file and returns the summary to print. Only one node's may have parts of tables. */
export async function exportTo(
  path: string,
  source: LiveSource,
  format: FileFormat,
  output: ToolOutput,
  isOneNode: boolean = false,
): Promise<string> {
  const { skipped } = source;
  const tables = new TableInventory();
  let count = 0;
  let ambiguousKey: string | undefined;
  using line = new ProgressLine(output.progress);
  using file = new NewFile(path);
  const writer = new RdbFileWriter((bytes) => file.write(bytes), FILE_FORMATS[format].header);
  const unsupported = `not representable in ${format} (see --format)`;
  const listenerFor = (key: Uint8Array, database: number): ConversionListener => ({
    onLoss: () => skipped.add(NO_PRODUCERS, decoder.decode(key), database),
    onAmbiguousLength: () => {
      ambiguousKey ??= decoder.decode(key);
    },
  });
  const take: KeyConsumer = (key, dumped, expiresAtMs, database) => {
    if (source.options.skip?.includes("tables") && isTableKey(key, 0, key.length)) return;
    if (!isCopyable(key, () => stringIn(dumped), database, skipped)) return;
    const payload = payloadFor(format, dumped, listenerFor(key, database));
    if (payload === null) return skipped.add(unsupported, decoder.decode(key), database);
    writer.entry(database, key, payload, expiresAtMs);
    tables.add(database, key, () => stringIn(dumped));
    tables.noteIfEmpty(database, key, dumped);
    if (++count % KEYS_PER_REPORT === 0) line.report(count);
  };
  const takeLarge = async (
    { key, collection, expiresAtMs }: LargeKey,
    database: number,
  ): Promise<void> => {
    const values = new CollectionWriter(file, format, listenerFor(key, database));
    const result = await writer.largeEntry(
      file,
      database,
      expiresAtMs,
      () => values.write(key, collection),
    );
    if (result === "not representable") skipped.add(unsupported, decoder.decode(key), database);
    if (result === "written") line.report(++count);
  };
  const transfer = async (reader: SourceReader): Promise<void> => {
    while (await reader.find() !== null) await reader.read(take);
  };
  source.reception = { folder: dirname(path), line, warn: output.warn };
  for (const server of source.sources) {
    using backup = await source.receive(server);
    if (backup !== null) {
      await backup.read(source.choiceFor(server), take, takeLarge);
      continue;
    }
    const readers = Array.from({ length: CONNECTIONS }, () => server.reader());
    await Promise.all(readers.map(async (reader) => transfer(await reader)));
    await (await readers[0]).readLarge(takeLarge, take);
  }
  line.clear();
  if (ambiguousKey !== undefined && format in ABORTS) {
    const key = JSON.stringify(ambiguousKey);
    output.warn(`${key} has an element of a length at which ${ABORTS[format]}`);
    if (format === "portable") writer.replaceHeader(file, UNPADDED_HEADER);
  }
  await source.verify();
  // One point in time has each table as it is, and a damaged one must not keep the rest from the file.
  const matches = keyMatcher(source.options.match);
  if (!isOneNode && (source.sources.length > 1 || source.hasScanned)) tables.requireWhole(matches);
  const partial = isOneNode ? [] : tables.partialTables(matches);
  for (const { name, database, flaw } of [...partial, ...tables.damagedTables()]) {
    output.warn(`the table '${name}' is damaged, and its copy ${flaw}`);
    skipped.add("the damaged parts of a table", name, database);
  }
  // A file of one point in time is a complete backup, whatever was evicted before or after.
  if (source.loss !== null && source.hasScanned) output.warn(source.loss.message);
  const { codes, indexes = [] } = await source.definitions();
  for (const code of codes) writer.library(code);
  for (const index of indexes) writer.index(index);
  writer.finish();
  file.keep();
  const lines = [`${path}: ${counted(count, "key")}`];
  if (codes.length > 0) {
    lines.push(`  ${counted(codes.length, "function library", "function libraries")}`);
  }
  if (indexes.length > 0) {
    const amount = counted(indexes.length, "search index", "search indexes");
    lines.push(`  ${amount}, which only mayfly loads`);
  }
  return `${[...lines, ...skipped.lines()].join("\n")}\n`;
}
