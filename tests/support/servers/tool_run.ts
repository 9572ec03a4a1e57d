// Runs a tool of the executable in the test's own process, and keeps what it prints.
import { runTool } from "../../../src/cli/tools.ts";

export interface ToolRun {
  readonly code: number;
  readonly stdout: string;
  readonly error: string;
  readonly warnings: readonly string[];
  /** Lines of progress. */
  readonly shown: readonly string[];
}

export async function runHere(...args: readonly string[]): Promise<ToolRun> {
  let stdout = "";
  const shown: string[] = [], warnings: string[] = [];
  const end = await runTool(args, {
    print: (text) => stdout += text,
    warn: (message) => warnings.push(message),
    columns: 80,
    progress: (line) => shown.push(line),
  });
  return { code: end.exitCode, stdout, error: end.error ?? "", warnings, shown };
}
