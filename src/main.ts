// The entry point: runs the server, or another subcommand.
import { terminalColumns } from "./startup/terminal.ts";
import { TOOLS } from "./config/subcommands.ts";
import { isTerminal, writeStderr, writeStdout } from "./process/host.ts";
import { bindLibc, revokeFfi } from "./runtime/libc.ts";
import { EXIT_ENVIRONMENT } from "./process/supervisor.ts";
import { oldDenoError } from "./runtime/deno_version.ts";
import { exitOnUncaughtError, refuse } from "./startup/process_exit.ts";
import { serve, type ThreadEntry } from "./startup/serve.ts";
import { prepareExit, terminateAtExit } from "./startup/traced_exit.ts";

/** The extension of the thread entry points: `.ts` in the source, `.js` in the npm package. */
const EXTENSION = import.meta.url.slice(import.meta.url.lastIndexOf("."));

function spawnThread(entry: ThreadEntry, name: string): Worker {
  const thread = new Worker(new URL(`./threads/${entry}${EXTENSION}`, import.meta.url), {
    type: "module",
    name,
  });
  terminateAtExit(thread);
  return thread;
}

addEventListener("unhandledrejection", (event) => {
  event.preventDefault();
  exitOnUncaughtError(event.reason);
});
addEventListener("error", (event) => {
  event.preventDefault();
  exitOnUncaughtError(event.error ?? event.message);
});

/** Runs a subcommand other than `serve`, and exits. */
async function runClientTool(): Promise<void> {
  // For `setNoDelayOnPort()`.
  bindLibc();
  revokeFfi();
  const { HELP_COLUMNS, runTool } = await import("./cli/tools.ts");
  const end = await runTool(Deno.args, {
    print: writeStdout,
    warn: (message) => writeStderr(`mayfly: warning: ${message}\n`),
    columns: terminalColumns() ?? HELP_COLUMNS,
    progress: isTerminal() ? (line) => writeStderr(`\r\x1b[K${line}`) : null,
  });
  if (end.error !== undefined) refuse(end.error, end.exitCode);
  Deno.exit(end.exitCode);
}

const isTool = TOOLS.includes(Deno.args[0]);
const tooOld = oldDenoError(Deno.version.deno, isTool ? `mayfly ${Deno.args[0]}` : "serve");
if (tooOld !== null) refuse(tooOld, EXIT_ENVIRONMENT);
prepareExit();
(isTool ? runClientTool() : serve(spawnThread)).catch(exitOnUncaughtError);
