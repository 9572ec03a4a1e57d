// How tests start mayfly: with the flags of `deno task serve`, and under the test runner with its
// bundle.
import { ROOT, runtimeFlags } from "../../../tools/build/runtime_flags.ts";
import { SOURCE_ENTRY, TEST_ENTRY_VARIABLE } from "../../../tools/build/server_entry.ts";

export { ROOT };

/** Returns Deno's arguments up to mayfly's own. */
export function mayflyArguments(
  mainPath: string = ROOT + (Deno.env.get(TEST_ENTRY_VARIABLE) ?? SOURCE_ENTRY),
  denoArguments: readonly string[] = [],
): string[] {
  return ["run", ...runtimeFlags(), ...denoArguments, mainPath];
}
