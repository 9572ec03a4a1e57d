// Prints the module that `deno task serve` runs: a bundle of the current source, built on first use.
//
// Every thread holds its own copy of the code, and several hundred modules take far more memory than one bundle. If no
// bundle can be built, the server runs from source.

import { createHash } from "node:crypto";
import { ROOT, SOURCE_ENTRY } from "./serve_task.ts";
import { bundleServer, exists } from "./server_bundle.ts";

const FOLDER = "dist/serve";
/** A server that is still running loads parts of its bundle later, so older ones stay for a while. */
const BUNDLES_KEPT = 8;
/** Includes the download of the bundler. */
const BUNDLE_MS_MAX = 120_000;

/** The entry module relative to `root`, which ends with a separator. `warn` is told why that is the source, if it is. */
export async function serverEntry(root: string, warn: (reason: string) => void): Promise<string> {
  const fingerprint = fingerprintOf(root), folder = `${FOLDER}/${fingerprint}`;
  const entry = `${folder}/main.js`, temporary = `${folder}.${Deno.pid}.tmp`;
  if (exists(root + entry)) return entry;
  try {
    Deno.mkdirSync(root + temporary, { recursive: true });
    const signal = AbortSignal.timeout(BUNDLE_MS_MAX);
    const error = await bundleServer(root, temporary, signal);
    if (error !== null) throw new Error(signal.aborted ? "bundling timed out" : error);
    if (fingerprintOf(root) !== fingerprint) throw new Error("the source changed meanwhile");
    Deno.renameSync(root + temporary, root + folder);
    await analyze(root, folder);
    removeOldBundles(root + FOLDER);
  } catch (error) {
    // Another start may have finished the same bundle first.
    if (!exists(root + entry)) warn((error as Error).message.split("\n")[0]);
  } finally {
    await Deno.remove(root + temporary, { recursive: true }).catch(() => {});
  }
  return exists(root + entry) ? entry : SOURCE_ENTRY;
}

/** A hash of everything that the bundle depends on. */
function fingerprintOf(root: string): string {
  const hash = createHash("sha256").update(Deno.version.deno);
  const add = (path: string) => hash.update(`${path}\0`).update(Deno.readFileSync(root + path));
  const addFolder = (folder: string) => {
    const entries = [...Deno.readDirSync(root + folder)].sort((a, b) => a.name < b.name ? -1 : 1);
    for (const { name, isDirectory } of entries) {
      // Editors keep swap files and dangling lock links under such names.
      if (!name.startsWith(".")) (isDirectory ? addFolder : add)(`${folder}/${name}`);
    }
  };
  addFolder("src");
  ["deno.json", "deno.lock", "tools/server_bundle.ts"].forEach(add);
  return hash.digest("hex").slice(0, 16);
}

/** Fills Deno's cache of parsed modules. A server that did so itself would keep 25 MiB of the parser's memory. */
async function analyze(root: string, folder: string): Promise<void> {
  const files = Array.from(Deno.readDirSync(root + folder), ({ name }) => `${folder}/${name}`);
  await new Deno.Command(Deno.execPath(), { args: ["cache", ...files], cwd: root }).output();
}

function removeOldBundles(folder: string): void {
  const paths = Array.from(Deno.readDirSync(folder), ({ name }) => `${folder}/${name}`);
  const builtAtMs = (path: string) => Deno.statSync(path).mtime?.getTime() ?? 0;
  for (const path of paths.sort((a, b) => builtAtMs(b) - builtAtMs(a)).slice(BUNDLES_KEPT)) {
    Deno.removeSync(path, { recursive: true });
  }
}

if (import.meta.main) {
  const warn = (reason: string) =>
    console.error(`mayfly: running from source, because no bundle could be built: ${reason}`);
  const isOff = Deno.env.get("MAYFLY_BUNDLE") === "no";
  console.log(isOff ? SOURCE_ENTRY : await serverEntry(ROOT, warn));
}
