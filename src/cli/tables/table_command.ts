// `mayfly table ...`: its subcommands and their flags. Their code is loaded on use.
import { Command, CommanderError, InvalidArgumentError, Option } from "commander";
import { SUBCOMMANDS } from "../../config/subcommands.ts";
import { KEEP_MAX } from "../../table_format/manifest.ts";
import { TABLE_NAME, TABLE_NAME_RULE } from "../../table_format/table_keys.ts";
import { addClientOptions, integerParser, timeParser } from "../client/client_options.ts";
import { EXIT_USAGE, ToolFailure, type ToolOutput } from "../tool_failure.ts";
import { DATABASE_MAX } from "../transfer/server_source.ts";
import {
  columnsOption,
  latestOption,
  parseNames,
  rateOption,
  TTL_SECONDS_MAX,
} from "../rows/table_options.ts";
import { allowOption, forceOption, TABLE_CHECKS } from "../rows/allowed_checks.ts";
import { liveColumnsOption, liveOption } from "./live_options.ts";
import type { ServerOptions } from "./table_client.ts";
import type { LoadOptions } from "./table_load.ts";
import type * as Operations from "./table_operations.ts";
import type { UpdateOptions } from "./table_update.ts";
import type { VerifyOptions } from "./table_verify.ts";
import type { StoreOptions } from "./version_storing.ts";

const SOURCE_HELP = "a Parquet file or folder, s3://bucket/key or s3://bucket/prefix/";
const parseVersion = integerParser(1, Number.MAX_SAFE_INTEGER);

type VersionOptions = ServerOptions & { readonly version?: number };

export function tableCommand(output: ToolOutput): Command {
  const table = new Command("table").description(SUBCOMMANDS.table).usage("<command>")
    .argument("[tool]");
  const add = (name: string, description: string): Command => {
    const command = new Command(name).description(description);
    table.addCommand(command);
    return command;
  };
  const operate =
    (operation: keyof typeof Operations) =>
    async (names: string | string[], options: VersionOptions): Promise<void> => {
      const { TableClient } = await import("./table_client.ts");
      const operations = await import("./table_operations.ts");
      using client = await TableClient.connect(options);
      await operations[operation](client, [names].flat(), output, options.version);
    };
  addLoad(add("load", "Load a Parquet file or folder as a new version, and serve it"), output);
  addUpdate(add("update", "Change or delete some rows of a table, as a new version"), output);
  add("rollback", "Serve the previous version of tables, all at once")
    .argument("<names...>", "the tables", parseNextName).action(operate("rollBack"));
  add("switch", "Serve the staged version of tables, all at once")
    .argument("<names...>", "the tables", parseNextName)
    .option("--version <number>", "this version, even if it was rolled back", parseVersion)
    .action(operate("switchVersion"));
  add("status", "Show the versions of tables; exits with 1 if one is stale or incomplete")
    .argument("[names...]", "the tables (default: all)", parseNextName).action(operate("status"));
  add("verify", "Compare every cell of a table with a file")
    .argument("<name>", "the table", parseName)
    .argument("<source>", SOURCE_HELP)
    .addOption(latestOption())
    .option("--version <number>", "this version, instead of the served one", parseVersion)
    .action(async (name: string, path: string, options: VerifyOptions) => {
      const { verifyTable } = await import("./table_verify.ts");
      await verifyTable(name, path, options, output);
    });
  add("drop", "Remove a table with all its versions")
    .argument("<name>", "the table", parseName)
    .option("--version <number>", "only this version, which must not be served", parseVersion)
    .action(operate("drop"));
  for (const command of table.commands) {
    command.option("--db <number>", "the database of the tables", integerParser(0, DATABASE_MAX));
    addClientOptions(command);
  }
  const names = table.commands.map((each) => each.name()).join(", ");
  return table.action(() => {
    throw new CommanderError(EXIT_USAGE, "mayfly.table", `mayfly table needs one of: ${names}`);
  });
}

function addLoad(command: Command, output: ToolOutput): void {
  command
    .argument("<name>", "the table", parseName)
    .argument("<source>", SOURCE_HELP)
    .option("--key <columns>", "the columns that identify a row, separated by commas", parseNames)
    .addOption(columnsOption())
    .addOption(latestOption())
    .addOption(liveOption())
    .addOption(liveColumnsOption())
    .option(
      "--max-age <time>",
      "the age at which status reports the table as stale, or 0; later loads keep it",
      timeParser("s", 0, TTL_SECONDS_MAX),
    );
  addStoreOptions(command)
    .action(async (name: string, path: string, options: LoadOptions) => {
      if ((options.live === undefined) !== (options.liveColumns === undefined)) {
        throw new ToolFailure(EXIT_USAGE, "--live and --live-columns need each other");
      }
      const { loadTable } = await import("./table_load.ts");
      await loadTable(name, path, options, output);
    });
}

function addUpdate(command: Command, output: ToolOutput): void {
  command
    .argument("<name>", "the table", parseName)
    .argument("[source]", `the rows to add or replace: ${SOURCE_HELP}`)
    .option("--delete <source>", "a source whose key columns list the rows to remove", parseOnce)
    .addOption(columnsOption())
    .addOption(latestOption());
  addStoreOptions(command)
    .action(async (name: string, path: string | undefined, options: UpdateOptions) => {
      if (path === undefined && options.delete === undefined) {
        throw new ToolFailure(EXIT_USAGE, "an update needs a source of changes, --delete, or both");
      }
      if (path === undefined && (options.columns ?? options.latest) !== undefined) {
        throw new ToolFailure(
          EXIT_USAGE,
          "--columns and --latest apply only to a source of changes",
        );
      }
      const { updateTable } = await import("./table_update.ts");
      await updateTable(name, path, options, output);
    });
}

function addStoreOptions(command: Command): Command {
  return command
    .option("--version <number>", "a higher number than the next, such as a date", parseVersion)
    .option(
      "--keep <count>",
      "the versions to keep; later loads keep a count above 1 (default: 3)",
      integerParser(1, KEEP_MAX),
    )
    .addOption(new Option("--no-switch", "only stage the version, for mayfly table switch"))
    .addOption(allowOption(TABLE_CHECKS))
    .addOption(forceOption())
    .addOption(rateOption())
    .hook("preAction", () => {
      const options = command.opts<StoreOptions>();
      if (options.keep === 1 && !options.switch) {
        throw new ToolFailure(EXIT_USAGE, "--no-switch cannot be combined with --keep 1");
      }
    });
}

function parseOnce(text: string, earlier: string | undefined): string {
  if (earlier === undefined) return text;
  throw new InvalidArgumentError("It takes one source, which may be a folder.");
}

function parseName(text: string): string {
  if (TABLE_NAME.test(text)) return text;
  throw new InvalidArgumentError(`Note that ${TABLE_NAME_RULE}.`);
}

function parseNextName(text: string, earlier: readonly string[] = []): string[] {
  return [...earlier, parseName(text)];
}
