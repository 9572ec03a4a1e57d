// The dispatcher for all subcommands except `serve`. Turns their errors into exit codes.
import { failureText, isBug } from "../process/thread_failure.ts";
import { Command, CommanderError } from "commander";
import { messageOf, rejectFlagsAsValues } from "../config/flag_mistakes.ts";
import { HELP_COLUMNS, layOutHelp } from "../config/help_layout.ts";
import { benchCommand } from "./bench/bench.ts";
import { clusterCommand } from "./cluster/cluster_command.ts";
import { exportCommand } from "./transfer/export.ts";
import { importCommand } from "./transfer/import.ts";
import { pingCommand } from "./ping.ts";
import { tableCommand } from "./tables/table_command.ts";
import { EXIT_USAGE, ToolFailure, type ToolOutput } from "./tool_failure.ts";
import { walCommand } from "./wal/wal.ts";
import { idleOptionWarnings } from "./idle_options.ts";

export { HELP_COLUMNS };

/** A tool's exit code and its one-line error, if any. */
type ToolResult = { readonly exitCode: number; readonly error?: string };

const EXIT_FAILED = 1;

/** Runs the tool named by `argv[0]`. */
export async function runTool(argv: readonly string[], output: ToolOutput): Promise<ToolResult> {
  const program = new Command("mayfly").exitOverride();
  program.hook("preAction", (_, command) => {
    for (const warning of idleOptionWarnings(command)) output.warn(warning);
  });
  for (
    const tool of [
      pingCommand(output.print),
      benchCommand(output),
      importCommand(output),
      tableCommand(output),
      exportCommand(output),
      clusterCommand(output),
      walCommand(output),
    ]
  ) {
    program.addCommand(layOutHelp(tool, output.columns, output.print));
  }
  try {
    await rejectFlagsAsValues(program).parseAsync(argv, { from: "user" });
    return { exitCode: 0 };
  } catch (error) {
    if (isBug(error)) return { exitCode: EXIT_FAILED, error: failureText(error) };
    const text = messageOf(error as Error);
    if (error instanceof ToolFailure) return { exitCode: error.exitCode, error: text };
    if (!(error instanceof CommanderError)) return { exitCode: EXIT_FAILED, error: text };
    if (error.exitCode === 0) return { exitCode: 0 };
    const isFlagError = /unknownOption|excessArguments/.test(error.code);
    const step = isFlagError ? `; mayfly ${argv[0]} --help lists the flags` : "";
    return { exitCode: EXIT_USAGE, error: step === "" ? text : text.replace(/\.$/, "") + step };
  }
}
