// `mayfly import`: copies keys from a Redis file or another server into a running server.
import { Command, Option } from "commander";
import { globMatches } from "../../bytes/glob.ts";
import { counted } from "../../config/counted.ts";
import { SUBCOMMANDS } from "../../config/subcommands.ts";
import {
  addClientOptions,
  type ClientOptions,
  endpointOf,
  integerParser,
} from "../client/client_options.ts";
import type { Endpoint } from "../client/connection.ts";
import { ClusterMap } from "./cluster_map.ts";
import { ClusterTarget } from "./cluster_target.ts";
import { watchEvictions } from "./eviction_check.ts";
import { follow } from "./follow_command.ts";
import { openFile } from "./file_source.ts";
import type { ImportSource } from "./import_source.ts";
import { CONNECTIONS, ImportTally, ImportTarget, storeDefinitions } from "./import_target.ts";
import { LiveSource } from "./live_source.ts";
import { ProgressLine } from "./progress_line.ts";
import { DATABASE_MAX, parseAddress, ServerSource } from "./server_source.ts";
import { findSourceNodes } from "./source_nodes.ts";
import { ToolFailure, type ToolOutput } from "../tool_failure.ts";
import { importIfAppendOnly } from "./aof_command.ts";

interface ImportOptions extends ClientOptions {
  readonly match?: string;
  readonly db?: number;
  readonly replace: boolean;
  readonly follow?: true;
}

const EXIT_FAILED = 1;
const EXIT_USAGE = 2;

/** Creates the command. It fails on an unreadable source, unreachable server or rejected key. */
export function importCommand(output: ToolOutput): Command {
  return addClientOptions(new Command("import"))
    .description(SUBCOMMANDS.import)
    .argument("<source>", "an RDB file, an appendonlydir, or redis://host:port")
    .option("--match <pattern>", "only keys that match this glob pattern")
    .addOption(
      new Option("--db <number>", "only this database")
        .argParser(integerParser(0, DATABASE_MAX)),
    )
    .option("--replace", "replace existing keys", false)
    .addOption(
      new Option("--follow", "replicate a running server until Ctrl-C; the target must be empty")
        .conflicts(["match", "db"]),
    )
    .action(async (from: string, options: ImportOptions) => {
      if (options.follow) return await follow(wholeServer(from), endpointOf(options), output);
      const isFiltered = options.match !== undefined || options.db !== undefined;
      const tally = new ImportTally(), link = endpointOf(options);
      let checkEvictions = await watchEvictions([link]);
      if (await importIfAppendOnly(from, link, isFiltered, output)) return await checkEvictions();
      const map = await ClusterMap.read(link);
      checkEvictions = await watchEvictions(map?.primaries ?? [link]);
      const targets = Array.from(
        { length: CONNECTIONS },
        () => map === null ? new ImportTarget(link, tally) : new ClusterTarget(link, map, tally),
      );
      const line = new ProgressLine(output.progress);
      let source: ImportSource | null = null;
      try {
        source = await open(from, options, line, tally);
        await importKeys(source, targets, tally, line);
        await source.verify?.();
        const definitions = await source.definitions();
        await storeDefinitions(definitions, targets[0], options.replace, tally);
        output.print(describe(from, tally, source.expired, definitions.refusal, line.seconds));
      } finally {
        source?.close();
        for (const target of targets) target.close();
      }
      await checkEvictions();
      const { count } = tally.skipped;
      if (count === 0) return;
      throw new ToolFailure(
        EXIT_FAILED,
        `${counted(count, "key")} could not be stored`,
      );
    });
}

function wholeServer(from: string): Endpoint {
  const address = /^rediss?:\/\//.test(from) ? parseAddress(from) : null;
  if (address?.database === null) return address.link;
  throw new ToolFailure(EXIT_USAGE, "--follow needs redis://host:port, without a database number");
}

async function open(
  from: string,
  { match, db, replace }: ImportOptions,
  line: ProgressLine,
  { skipped }: ImportTally,
): Promise<ImportSource> {
  if (/^rediss?:\/\//.test(from)) {
    const { link, database } = parseAddress(from);
    const choice = { database: db ?? database, match: match ?? null };
    const { nodes, verify } = await findSourceNodes(link);
    const sources = nodes.map((node) => new ServerSource(node, choice));
    for (const source of sources) {
      source.onRefused = (key, reason) => {
        // In a cluster, MOVED means a stray copy. The key is read from the slot's owner instead.
        if (!reason.startsWith("MOVED ") || nodes.length === 1) skipped.add(reason, key);
      };
    }
    return Object.assign(new LiveSource(sources, replace), { verify });
  }
  const pattern = match === undefined ? null : new TextEncoder().encode(match);
  const matches = pattern === null ? null : (key: Uint8Array) => globMatches(pattern, key);
  return openFile(from, { matches, database: db ?? null, replaces: replace }, line);
}

async function importKeys(
  source: ImportSource,
  targets: readonly (ImportTarget | ClusterTarget)[],
  tally: ImportTally,
  line: ProgressLine,
): Promise<void> {
  try {
    await Promise.all(targets.map((target) =>
      source.transfer(async (batch, database) => {
        await target.store(batch, database);
        line.report(tally.stored, source.part);
      })
    ));
  } finally {
    line.clear();
  }
}

function describe(
  name: string,
  { stored, libraries, indexes, kept, skipped }: ImportTally,
  expired: number,
  functionsRefusal: string | null,
  seconds: number,
): string {
  const lines = [
    `${name}: ${counted(stored, "key")} stored in ${seconds.toFixed(2)} s`,
  ];
  if (libraries > 0) {
    lines.push(`  ${counted(libraries, "function library", "function libraries")}`);
  }
  if (indexes > 0) lines.push(`  ${counted(indexes, "search index", "search indexes")}`);
  if (kept > 0) lines.push(`  ${kept} skipped: they already exist (use --replace to overwrite)`);
  if (expired > 0) lines.push(`  ${expired} skipped: they have expired`);
  if (functionsRefusal !== null) {
    lines.push(`  function libraries skipped: ${functionsRefusal}`);
  }
  return `${[...lines, ...skipped.lines()].join("\n")}\n`;
}
