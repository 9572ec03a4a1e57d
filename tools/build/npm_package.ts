// Writes the npm package's contents other than the launcher: the bundle and Deno's arguments.

import { cpSync, rmSync } from "node:fs";
import { denoRunArguments, ROOT } from "./runtime_flags.ts";
import { currentBundle } from "./server_bundle.ts";

/** The output folder. `package.json` and the launcher also refer to this path. */
const OUTPUT = `${ROOT}dist/npm`;

const bundle = await currentBundle(ROOT);
// Remove the previous build, because its chunks have other names and would not be overwritten.
rmSync(OUTPUT, { recursive: true, force: true });
cpSync(ROOT + bundle, OUTPUT, { recursive: true });
Deno.writeTextFileSync(
  `${OUTPUT}/deno_arguments.json`,
  `${JSON.stringify({ denoArguments: denoRunArguments() }, null, 2)}\n`,
);
