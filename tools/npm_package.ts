// Makes what the npm package holds beside its launcher: the server and its threads as JavaScript, because Deno runs no
// TypeScript below `node_modules`, and the arguments that Deno gets, taken from the `serve` task.

import { permissionFlags, readServeTask, ROOT } from "./serve_task.ts";
import { bundleServer } from "./server_bundle.ts";

/** Relative to the root; `package.json` and the launcher name it too. */
const OUTPUT = "dist/npm";

/** What Deno gets before the main module. The package has no `deno.json`, so its unstable features are named here. */
export function launchArguments(serveTask: string): string[] {
  return ["run", "--no-config", "--unstable-net", ...permissionFlags(serveTask)];
}

async function bundle(): Promise<number> {
  // The names of chunks change with what is in them.
  await Deno.remove(`${ROOT}${OUTPUT}`, { recursive: true }).catch((error) => {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  });
  const error = await bundleServer(ROOT, OUTPUT);
  if (error !== null) {
    console.error(error);
    return 1;
  }
  const denoArguments = launchArguments(readServeTask());
  await Deno.writeTextFile(
    `${ROOT}${OUTPUT}/deno_arguments.json`,
    `${JSON.stringify({ denoArguments }, null, 2)}\n`,
  );
  return 0;
}

if (import.meta.main) Deno.exit(await bundle());
