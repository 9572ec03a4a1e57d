// The adapter's entry point: `node --import preload.js main.js`. Threads inherit that flag.
//
// The adapter is a bundle of its own, so it shares no module state with the server. It imports only
// types, constants and stateless functions from the rest of `src/`.
import { hiddenEnvironmentError } from "./environment_access.ts";
import { oldNodeError } from "./node_version.ts";

const EXIT_ENVIRONMENT = 1;

const { process } = globalThis;
const problem = oldNodeError(process.versions.node) ?? hiddenEnvironmentError();
if (problem !== null) {
  console.error(`mayfly: ${problem}`);
  process.exit(EXIT_ENVIRONMENT);
}
// An import of `node:process` reads its enumerable properties. That would open the standard streams,
// which makes a pipe non-blocking for every process that shares it.
for (const name of ["stdin", "stdout", "stderr"]) {
  Object.defineProperty(process, name, { enumerable: false });
}
// An import of `node:util`, as commander has, would load `diff()`, which opens standard error.
Reflect.deleteProperty(process.getBuiltinModule("node:util"), "diff");
// An older version could not link the other modules.
(await import("./installation.ts")).installAdapter();
