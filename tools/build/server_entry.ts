// Chooses the server's entry module: the current bundle, or the source if no bundle can be built.
// As a program, it prints the arguments of `deno run` that end with that module. With `--command`, it
// prints the whole command of the tasks `serve` and `mayfly`, which run the source if it fails.

import { oldDenoError } from "../../src/runtime/deno_version.ts";
import { findNode, nodeCommand, selectedRuntime } from "./node_runtime.ts";
import { IGNORE_ENV_ARGUMENT, ROOT, V8_ARGUMENT } from "./runtime_flags.ts";
import { currentBundle } from "./server_bundle.ts";

export const SOURCE_ENTRY = "src/main.ts";
/** The test runner passes the bundle's entry to the tests in this variable. */
export const TEST_ENTRY_VARIABLE = "MAYFLY_TEST_ENTRY";
const DENO_RUN = "deno run --quiet -P=server";
/** A start can run the source instead, so it waits less long for a bundle than a build does. */
const START_MS_MAX = 120_000;
const ENTRY_PROGRAM = "tools/build/server_entry.ts";

/**
 * Returns the entry module's path relative to `root`. `root` must end with a separator. Calls
 * `onBuild` before a build. If that fails, calls `warn` with the reason and returns the source entry.
 */
export async function serverEntry(
  root: string,
  warn: (reason: string) => void,
  onBuild?: () => void,
): Promise<string> {
  try {
    return `${await currentBundle(root, onBuild, START_MS_MAX)}/main.js`;
  } catch (error) {
    warn((error as Error).message.split("\n")[0]);
    return SOURCE_ENTRY;
  }
}

/**
 * Returns the entry module that `deno task serve` runs in the checkout at `root`, which may be of
 * another commit. The path is relative to `root`.
 */
export function checkoutEntry(root: string): string {
  const { success, stdout } = new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", ENTRY_PROGRAM],
    cwd: root,
    stderr: "inherit",
  }).outputSync();
  return success ? new TextDecoder().decode(stdout).trim().split(" ").at(-1)! : SOURCE_ENTRY;
}

async function denoArguments(): Promise<string[]> {
  // An old Deno may not know the flags. The source then reports its version.
  if (oldDenoError(Deno.version.deno) !== null) return [SOURCE_ENTRY];
  const warn = (reason: string): void =>
    console.error(`mayfly: running from source, because no bundle could be built: ${reason}`);
  const isOff = Deno.env.get("MAYFLY_BUNDLE") === "no";
  const entry = isOff ? SOURCE_ENTRY : await serverEntry(ROOT, warn, announceBuild);
  return [V8_ARGUMENT, IGNORE_ENV_ARGUMENT, entry];
}

async function taskCommand(): Promise<string[]> {
  if (selectedRuntime() !== "node") return [DENO_RUN, ...await denoArguments()];
  const tooOld = oldDenoError(Deno.version.deno);
  if (tooOld !== null) throw new Error(tooOld);
  if (Deno.env.get("MAYFLY_BUNDLE") === "no") throw new Error("Node.js needs MAYFLY_BUNDLE unset");
  const { path, isFirstOnPath } = findNode();
  // The task's shell splits this program's output at spaces.
  if (!isFirstOnPath && /\s/.test(path)) throw new Error(`put ${path} first on PATH`);
  const [, ...args] = nodeCommand(`${await currentBundle(ROOT, announceBuild)}/main.js`);
  return [isFirstOnPath ? "node" : path, ...args];
}

function announceBuild(): void {
  console.error("mayfly: building the server; later starts skip this step");
}

if (import.meta.main) {
  try {
    const words = Deno.args.includes("--command") ? await taskCommand() : await denoArguments();
    console.log(words.join(" "));
  } catch (error) {
    console.error(`mayfly: ${(error as Error).message.split("\n")[0]}`);
    // If this program failed, the task would run the source on Deno.
    console.log("false");
  }
}
