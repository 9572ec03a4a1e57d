// Bundles the server with esbuild. As a program, it writes the modules to the folder in its argument.
//
// `deno bundle` has a fixed esbuild, whose minifier drops some `using` declarations before 0.28.1.
import { build, type BuildOptions, stop } from "esbuild";
import { packagePlugin } from "./package_plugin.ts";
import { ROOT } from "./runtime_flags.ts";
import { ADAPTER_FOLDER, AWS_SDK, filesIn } from "./server_bundle.ts";

const OPTIONS: BuildOptions = {
  absWorkingDir: ROOT,
  bundle: true,
  format: "esm",
  platform: "node",
  // ES modules come first, because their unused exports can be left out.
  mainFields: ["module", "main"],
  // Keeps esbuild from reading a tsconfig.json above the checkout.
  tsconfigRaw: {},
  sourcemap: "external",
  sourcesContent: false,
  logLevel: "silent",
  plugins: [packagePlugin],
};

/** Writes modules and their source maps to `outdir`. */
export async function bundleModules(
  entryPoints: string[],
  outdir: string,
  options: Pick<BuildOptions, "minify" | "splitting">,
): Promise<void> {
  await build({ ...OPTIONS, ...options, entryPoints, outdir });
}

async function bundleServer(output: string): Promise<void> {
  // The bundler does not follow `new Worker()`.
  const threads = filesIn(ROOT, "src/threads").filter((path) => path.endsWith(".ts"));
  await Promise.all([
    // Minifying inlines the constants of other modules: 5 to 12 % less CPU for most commands.
    bundleModules(["src/main.ts", ...threads], output, { minify: true, splitting: true }),
    // A run of its own keeps the adapter out of the chunks that Deno loads.
    bundleModules(["src/runtime/node/preload.ts"], `${output}/${ADAPTER_FOLDER}`, {
      splitting: true,
    }),
    // Split into chunks, the SDK could not import its CommonJS modules, which roles and SSO need.
    bundleModules([`src/cli/sources/${AWS_SDK}.ts`], output, { minify: true }),
  ]).finally(stop);
}

if (import.meta.main) {
  try {
    await bundleServer(Deno.args[0]);
  } catch (error) {
    // A start shows only the first line, where esbuild has just the number of errors.
    console.error((error as Error).message.replace(/^Build failed.*\n/, ""));
    Deno.exit(1);
  }
}
