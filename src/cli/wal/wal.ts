// `mayfly wal ...`: the command line of the tools for a stopped server's data directory.
import { Command, CommanderError } from "commander";
import { type Config, parseConfig } from "../../config/config.ts";
import type { FlagName } from "../../config/flags.ts";
import { readEnvironment, readHostFacts } from "../../process/host.ts";
import { readConfigText } from "../../startup/config_store.ts";
import { walDump } from "./dump.ts";
import { walLoad } from "./load.ts";
import { walRepair } from "./repair.ts";
import { walVerify } from "./verify.ts";
import { SUBCOMMANDS } from "../../config/subcommands.ts";
import type { ToolOutput } from "../tool_failure.ts";

const AFTER_TOOLS = `
The server must be stopped.

Exit codes:
  0  success; the directory is intact
  1  failure
  2  invalid command line
  3  verify, dump: the WAL ends in a torn write, as after a crash;
     startup truncates it
  4  verify, dump: corruption that prevents startup;
     verify: a table's file is missing or damaged`;

/** The server's flags that affect loading, with their placeholders. */
const LOAD_FLAGS: readonly (readonly [FlagName, string])[] = [
  ["config", "<file>"],
  ["maxmemory", "<size>"],
  ["max-key-bytes", "<bytes>"],
  ["max-value-bytes", "<size>"],
  ["compress-min-bytes", "<size>"],
  ["workers", "<count>"],
];

function verifyCommand(output: ToolOutput): Command {
  const verify = new Command("verify").argument("<directory>")
    .description("Check every frame and load the data as a server would at startup")
    .option("--no-load", "check only the files, which needs little memory");
  const texts = new Map<FlagName, string>();
  for (const [name, placeholder] of LOAD_FLAGS) {
    verify.option(`--${name} ${placeholder}`, "as for the server", (text) => texts.set(name, text));
  }
  return verify.action((directory: string, { load }: { load: boolean }) =>
    walVerify(directory, load ? serverConfig(texts) : null, output)
  );
}

/** Returns the configuration that a server would use with these flags and this environment. */
function serverConfig(texts: ReadonlyMap<FlagName, string>): Config {
  const parsed = parseConfig(texts, readEnvironment(), readHostFacts(), readConfigText);
  if ("ok" in parsed) return parsed.ok;
  throw new CommanderError(parsed.isHostError === true ? 1 : 2, "mayfly.wal", parsed.error);
}

export function walCommand(output: ToolOutput): Command {
  const wal = new Command("wal").description(SUBCOMMANDS.wal).usage("<command>")
    .argument("[tool]").addHelpText("after", AFTER_TOOLS);
  wal.addCommand(verifyCommand(output));
  wal.addCommand(
    new Command("dump").argument("<directory>")
      .description("Print all effects as lines of JSON: the snapshot's first, then the WAL's")
      .action((directory: string) => walDump(directory, output)),
  );
  wal.addCommand(
    new Command("load").argument("<file>").argument("<directory>")
      .description("Create a directory from dumped lines; - reads standard input")
      .action((file: string, directory: string) => walLoad(file, directory, output)),
  );
  wal.addCommand(
    new Command("repair").argument("<directory>").argument("<new-directory>")
      .description("Copy the intact data, up to the first corruption, into a new directory")
      .action((directory: string, into: string) => walRepair(directory, into, output)),
  );
  const names = wal.commands.map((each) => each.name()).join(", ");
  return wal.action(() => {
    throw new CommanderError(2, "mayfly.wal", `mayfly wal needs one of: ${names}`);
  });
}
