// Writes the npm package's contents other than the launcher: the bundle, and the runtimes' arguments.

import { cpSync, rmSync } from "node:fs";
import { ENVIRONMENT_FLAG } from "../../src/runtime/node/environment_access.ts";
import { NODE_VERSION_MIN, OLD_NODE_REMEDY } from "../../src/runtime/node/node_version.ts";
import { NODE_FLAGS, NODE_PERMISSION_FLAGS } from "./node_runtime.ts";
import { denoRunArguments, ROOT } from "./runtime_flags.ts";
import { ADAPTER_ENTRY, currentBundle } from "./server_bundle.ts";

/** The output folder. `package.json` and the launcher also refer to this path. */
const OUTPUT = `${ROOT}dist/npm`;

const bundle = await currentBundle(ROOT);
// Remove the previous build, because its chunks have other names and would not be overwritten.
rmSync(OUTPUT, { recursive: true, force: true });
cpSync(ROOT + bundle, OUTPUT, { recursive: true });
const runtimes = {
  deno: { flags: denoRunArguments() },
  node: {
    versionMin: NODE_VERSION_MIN,
    remedy: OLD_NODE_REMEDY,
    flags: NODE_FLAGS,
    permissionFlags: NODE_PERMISSION_FLAGS,
    environmentFlag: ENVIRONMENT_FLAG,
    adapter: ADAPTER_ENTRY,
  },
};
Deno.writeTextFileSync(`${OUTPUT}/runtimes.json`, `${JSON.stringify(runtimes, null, 2)}\n`);
