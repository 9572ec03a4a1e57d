// An esbuild plugin that finds npm packages as Deno does: by deno.json and its lock, in Deno's cache.
import { findPackageJSON, isBuiltin } from "node:module";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import type { OnResolveArgs, OnResolveResult, Plugin, PluginBuild } from "esbuild";

const BUILTIN_NAMESPACE = "builtin";
/** Native add-ons that `ws` tries to load, and works without. */
const OPTIONAL_PACKAGES: readonly string[] = ["bufferutil", "utf-8-validate"];

export const packagePlugin: Plugin = {
  name: "packages",
  setup(build) {
    build.onResolve({ filter: /^[@a-z]/ }, (request) => resolve(build, request));
    build.onLoad({ filter: /^/, namespace: BUILTIN_NAMESPACE }, ({ path }) => ({
      contents: `module.exports = globalThis.process.getBuiltinModule("${path}");`,
    }));
  },
};

function resolve(
  build: PluginBuild,
  request: OnResolveArgs,
): OnResolveResult | Promise<OnResolveResult> | undefined {
  // Entry points, and this plugin's own requests, have no importer.
  if (request.importer === "") return undefined;
  if (isBuiltin(request.path)) return resolveBuiltin(request);
  if (OPTIONAL_PACKAGES.includes(request.path)) return { external: true };
  return resolvePackage(build, request);
}

/** An ES module has no `require()`, so a CommonJS package gets each built-in module from a wrapper. */
function resolveBuiltin({ path, kind }: OnResolveArgs): OnResolveResult {
  const name = path.startsWith("node:") ? path : `node:${path}`;
  if (kind === "require-call") return { path: name, namespace: BUILTIN_NAMESPACE };
  return { path: name, external: true };
}

/** Deno finds the package's folder, and esbuild the file in it. */
async function resolvePackage(
  build: PluginBuild,
  { path, importer, kind }: OnResolveArgs,
): Promise<OnResolveResult> {
  const manifest = findPackageJSON(path, importer)!;
  const { name, exports } = JSON.parse(Deno.readTextFileSync(manifest));
  // Any other name is an alias in deno.json, which stands for one file.
  if (!`${path}/`.startsWith(`${name}/`)) return { path: fileURLToPath(import.meta.resolve(path)) };
  // Only a package with `exports` can refer to itself by its name.
  const inPackage = exports === undefined ? path.replace(name, ".") : path;
  return await build.resolve(inPackage, { kind, resolveDir: dirname(manifest) });
}
