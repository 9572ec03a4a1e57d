// Builds the one bundle that the tasks, the tests, the npm package and the executable run.
//
// Every thread holds its own copy of the code, and several hundred modules take far more memory
// than one bundle. A bundle's folder is named after a hash of its sources, so it is built once
// after each change.

import { createHash } from "node:crypto";
import { existsSync } from "node:fs";

const FOLDER = "dist/serve";
export const ADAPTER_FOLDER = "node";
/** The module that Node.js must import before `main.js`, relative to a bundle's folder. */
export const ADAPTER_ENTRY: string = `${ADAPTER_FOLDER}/preload.js`;
/**
 * The number of bundles to keep. A running server loads parts of its bundle lazily, so an older
 * bundle must not be deleted at once.
 */
const BUNDLES_KEPT = 8;
/** The default time limit for bundling, including the download of the packages. */
const BUNDLE_MS_MAX = 600_000;
/**
 * The age at which a temporary folder counts as abandoned. A process ID would not show that, because
 * containers that share a checkout cannot see each other's processes.
 */
const ABANDONED_AFTER_MS = BUNDLE_MS_MAX;
/** The module that is bundled apart, for the tools that read S3. */
export const AWS_SDK = "aws_exports";
const TEMPORARY_SUFFIX = ".tmp";
const BUNDLER = "tools/build/bundler.ts";

/**
 * Returns the folder of the current bundle, relative to `root`, which ends with a separator. Its
 * entry is `main.js`. If there is none, calls `onBuild` and builds it. Throws if that fails.
 */
export async function currentBundle(
  root: string,
  onBuild?: () => void,
  msMax: number = BUNDLE_MS_MAX,
): Promise<string> {
  const fingerprint = fingerprintOf(root), folder = `${FOLDER}/${fingerprint}`;
  const temporary = temporaryPath(FOLDER);
  const isBuilt = () => existsSync(`${root}${folder}/main.js`);
  removeAbandonedBuilds(root + FOLDER);
  if (isBuilt()) return folder;
  try {
    Deno.mkdirSync(root + temporary, { recursive: true });
    onBuild?.();
    await bundle(root, temporary, msMax);
    await rewrite(root, temporary);
    if (fingerprintOf(root) !== fingerprint) throw new Error("the source changed meanwhile");
    Deno.renameSync(root + temporary, root + folder);
    await warmModuleCache(root, folder);
    removeOldBundles(root + FOLDER);
  } catch (error) {
    // Another process may have finished the same bundle first.
    if (!isBuilt()) throw error;
  } finally {
    await Deno.remove(root + temporary, { recursive: true }).catch(() => {});
  }
  return folder;
}

/** Returns the sorted paths of the files in `folder` and its subfolders, relative to `root`. */
export function filesIn(root: string, folder: string): string[] {
  return [...Deno.readDirSync(root + folder)]
    // Skip dot files, because editors use such names for swap files and dangling lock links.
    .filter(({ name }) => !name.startsWith("."))
    .flatMap(({ name, isDirectory }) =>
      isDirectory ? filesIn(root, `${folder}/${name}`) : `${folder}/${name}`
    )
    .sort();
}

/** The bundler is a process of its own, so that it resolves packages by the deno.json of `root`. */
async function bundle(root: string, output: string, msMax: number): Promise<void> {
  const signal = AbortSignal.timeout(msMax);
  const { success, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "--quiet", "--allow-all", "--frozen", BUNDLER, output],
    cwd: root,
    env: { NO_COLOR: "1" },
    stdin: "null",
    signal,
  }).output();
  if (signal.aborted) {
    throw new Error(`bundling timed out after ${msMax / 1000} s: check the npm registry`);
  }
  if (!success) throw new Error(new TextDecoder().decode(stderr).trim());
}

async function rewrite(root: string, output: string): Promise<void> {
  // Imported here, so that a start with an existing bundle does not load the parser.
  const { rewriteBundle, ADAPTER_REWRITES, SERVER_REWRITES } = await import("./bundle_rewrites.ts");
  const sdk = `${root}${output}/${AWS_SDK}.js`;
  const server = modulesAmong(denoFilesIn(root, output)).map((path) => root + path);
  const adapter = modulesAmong(filesIn(root, `${output}/${ADAPTER_FOLDER}`));
  rewriteBundle(server.filter((path) => path !== sdk), SERVER_REWRITES);
  rewriteBundle(adapter.map((path) => root + path), ADAPTER_REWRITES);
  rewriteBundle([sdk], []);
}

/** Returns the files of a bundle, except those of the adapter for Node.js. */
export function denoFilesIn(root: string, folder: string): string[] {
  return filesIn(root, folder).filter((path) => !path.startsWith(`${folder}/${ADAPTER_FOLDER}/`));
}

function modulesAmong(paths: readonly string[]): string[] {
  return paths.filter((path) => path.endsWith(".js"));
}

/** Returns a hash of everything that the bundle depends on. */
function fingerprintOf(root: string): string {
  const hash = createHash("sha256").update(Deno.version.deno);
  const add = (path: string) => hash.update(`${path}\0`).update(Deno.readFileSync(root + path));
  [...filesIn(root, "src"), ...filesIn(root, "tools/build"), "deno.json", "deno.lock"].forEach(add);
  return hash.digest("hex").slice(0, 16);
}

/**
 * Fills Deno's cache of parsed modules. A server that filled the cache itself would keep 25 MiB of
 * the parser's memory.
 */
async function warmModuleCache(root: string, folder: string): Promise<void> {
  const args = ["cache", ...modulesAmong(denoFilesIn(root, folder))];
  await new Deno.Command(Deno.execPath(), { args, cwd: root }).output();
}

function removeOldBundles(folder: string): void {
  const paths = pathsIn(folder).filter((path) => !path.endsWith(TEMPORARY_SUFFIX))
    .sort((a, b) => modifiedAtMs(b) - modifiedAtMs(a));
  for (const path of paths.slice(BUNDLES_KEPT)) Deno.removeSync(path, { recursive: true });
}

/** Removes the temporary folders of interrupted builds, and keeps those of running ones. */
function removeAbandonedBuilds(folder: string): void {
  try {
    for (const path of pathsIn(folder).filter((path) => path.endsWith(TEMPORARY_SUFFIX))) {
      if (Date.now() - modifiedAtMs(path) < ABANDONED_AFTER_MS) continue;
      // A build that was only suspended must not publish a half-deleted folder.
      const claimed = temporaryPath(folder);
      Deno.renameSync(path, claimed);
      Deno.removeSync(claimed, { recursive: true });
    }
  } catch {
    // The folder is missing or read-only, or another process is cleaning it.
  }
}

function temporaryPath(folder: string): string {
  return `${folder}/${crypto.randomUUID()}${TEMPORARY_SUFFIX}`;
}

function pathsIn(folder: string): string[] {
  return Array.from(Deno.readDirSync(folder), ({ name }) => `${folder}/${name}`);
}

function modifiedAtMs(path: string): number {
  return Deno.statSync(path).mtime?.getTime() ?? 0;
}
