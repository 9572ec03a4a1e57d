// `mayfly export`: writes the keys of a running server to an RDB file that Redis can load.
import { Command, Option } from "commander";
import { counted } from "../../config/counted.ts";
import { SUBCOMMANDS } from "../../config/subcommands.ts";
import { RdbFileWriter } from "../../rdb/file_writer.ts";
import {
  addClientOptions,
  type ClientOptions,
  endpointOf,
  integerParser,
} from "../client/client_options.ts";
import { countStrayKeys, READ_STRAY_KEYS, strayKeyFilter } from "../cluster/stray_keys.ts";
import { SkippedKeys } from "./skipped_keys.ts";
import { NewFile } from "./new_file.ts";
import { ProgressLine } from "./progress_line.ts";
import { DATABASE_MAX, functionsOf, ServerSource, type SourceReader } from "./server_source.ts";
import { findSourceNodes, singleNode } from "./source_nodes.ts";
import type { ToolOutput } from "../tool_failure.ts";
import { portablePayload } from "../../rdb/portable_stream.ts";

interface ExportOptions extends ClientOptions {
  readonly match?: string;
  readonly db?: number;
  readonly strayKeys?: true;
  readonly nodeOnly?: true;
}

/**
 * The connections per server. With several, the server keeps replying while the tool writes earlier
 * replies.
 */
const CONNECTIONS = 8;
const NOT_REPRESENTABLE = "not representable in Redis 7.0's RDB format";
const FOREIGN_SLOT = "another shard group owns the slot (see --stray-keys)";
const decoder = new TextDecoder();

/** Creates the command. It fails if the server is unreachable or the file cannot be written. */
export function exportCommand(output: ToolOutput): Command {
  return addClientOptions(new Command("export"))
    .description(SUBCOMMANDS.export)
    .argument("<file>", "the file to write, such as dump.rdb")
    .option("--match <pattern>", "only keys that match this glob pattern")
    .addOption(
      new Option("--db <number>", "only this database")
        .argParser(integerParser(0, DATABASE_MAX)),
    )
    .option("--node-only", "only this node's keys, instead of those of its whole cluster")
    .option("--stray-keys", "only a cluster node's keys in slots that its group does not own")
    .action(async (path: string, options: ExportOptions) => {
      const choice = { database: options.db ?? null, match: options.match ?? null };
      const endpoint = endpointOf(options);
      const { nodes, verify } = options.strayKeys
        ? singleNode({ ...endpoint, setup: READ_STRAY_KEYS })
        : options.nodeOnly
        ? singleNode(endpoint)
        : await findSourceNodes(endpoint);
      const filter = options.strayKeys ? { filter: await strayKeyFilter(endpoint) } : {};
      const sources = nodes.map((node) => new ServerSource(node, { ...choice, ...filter }));
      try {
        output.print(await write(path, sources, verify, new ProgressLine(output.progress)));
        for (const node of options.strayKeys ? [] : nodes) {
          // Ignore an error, because servers other than mayfly do not know this command.
          const count = await countStrayKeys(node).catch(() => 0);
          if (count > 0) output.print(`  ${count} skipped on ${node.name}: ${FOREIGN_SLOT}\n`);
        }
      } finally {
        for (const source of sources) source.close();
      }
    });
}

/** Writes the file and returns the summary to print. */
async function write(
  path: string,
  sources: readonly ServerSource[],
  verify: () => Promise<void>,
  line: ProgressLine,
): Promise<string> {
  const skipped = new SkippedKeys();
  const onRefused = (key: string, reason: string) =>
    skipped.add(reason.startsWith("MOVED ") ? FOREIGN_SLOT : reason, key);
  let count = 0;
  using file = new NewFile(path);
  const writer = new RdbFileWriter((bytes) => file.write(bytes));
  const transfer = async (reader: SourceReader) => {
    for (;;) {
      const database = await reader.find();
      if (database === null) return;
      await reader.read((key, dumped, expiresAtMs) => {
        const payload = portablePayload(dumped);
        if (!RdbFileWriter.fits(payload)) {
          return skipped.add(NOT_REPRESENTABLE, decoder.decode(key));
        }
        writer.entry(database, key, payload, expiresAtMs);
        count++;
      });
      line.report(count);
    }
  };
  try {
    for (const source of sources) {
      source.onRefused = onRefused;
      const readers = Array.from({ length: CONNECTIONS }, () => source.reader());
      await Promise.all(readers.map(async (reader) => transfer(await reader)));
    }
    await verify();
  } finally {
    line.clear();
  }
  const { codes, refusal } = await functionsOf(sources);
  for (const code of codes) writer.library(code);
  writer.finish();
  file.keep();
  const lines = [`${path}: ${counted(count, "key")}`];
  if (codes.length > 0) {
    lines.push(`  ${counted(codes.length, "function library", "function libraries")}`);
  }
  if (refusal !== null) lines.push(`  function libraries skipped: ${refusal}`);
  return `${[...lines, ...skipped.lines()].join("\n")}\n`;
}
