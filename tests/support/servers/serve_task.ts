// How tests start mayfly: with the flags of `deno task serve`, and under the test runner with its
// bundle.
import { selectedRuntime } from "../../../tools/build/node_runtime.ts";
import { ROOT, runtimeFlags } from "../../../tools/build/runtime_flags.ts";
import { type CommandOptions, serverCommand } from "../../../tools/build/server_command.ts";
import {
  checkoutEntry,
  SOURCE_ENTRY,
  TEST_ENTRY_VARIABLE,
} from "../../../tools/build/server_entry.ts";

export { ROOT };

let bundleEntry: string | undefined = Deno.env.get(TEST_ENTRY_VARIABLE);

/** Makes later servers run the bundle, as users' servers do. The source takes more CPU and memory. */
export function useBundle(): void {
  bundleEntry ??= checkoutEntry(ROOT);
  Deno.env.set(TEST_ENTRY_VARIABLE, bundleEntry);
}

/** Returns the program and its arguments, up to mayfly's own. */
export function mayflyCommand(mainPath?: string, options: CommandOptions = {}): string[] {
  if (mainPath !== undefined) return serverCommand(mainPath, options);
  if ((options.runtime ?? selectedRuntime()) === "deno") return serverCommand(denoEntry(), options);
  bundleEntry ??= checkoutEntry(ROOT);
  if (bundleEntry === SOURCE_ENTRY) throw new Error("Cannot run on Node.js: there is no bundle");
  return serverCommand(ROOT + bundleEntry, options);
}

/** Returns Deno's arguments up to mayfly's own, for tests of what only Deno does. */
export function mayflyArguments(
  mainPath: string = denoEntry(),
  denoArguments: readonly string[] = [],
): string[] {
  return ["run", ...runtimeFlags(), ...denoArguments, mainPath];
}

function denoEntry(): string {
  return ROOT + (Deno.env.get(TEST_ENTRY_VARIABLE) ?? SOURCE_ENTRY);
}
