// `deno task compile`: builds a single executable from the bundle.

import { oldDenoError } from "../../src/startup/deno_version.ts";
import { ROOT, runtimeFlags } from "./runtime_flags.ts";
import { currentBundle, filesIn } from "./server_bundle.ts";

const DEFAULT_OUTPUT = "dist/mayfly";

/**
 * Returns advice if Deno's error output says that it could not download the executable's runtime,
 * otherwise null.
 */
export function downloadHint(errorOutput: string, version: string): string | null {
  if (!/\bdenort\b/.test(errorOutput)) return null;
  return `
No executable was made. \`deno compile\` puts the program behind a runtime of its own (denort), which it downloads
once. Where it cannot, as on a machine without access, unpack denort of Deno ${version} for your platform from the
release on another machine, and say where it is:

    DENORT_BIN=/path/to/denort deno task compile
`;
}

async function compile(): Promise<number> {
  const tooOld = oldDenoError(Deno.version.deno, "compile");
  if (tooOld !== null) {
    console.error(`mayfly: ${tooOld}`);
    return 1;
  }
  const output = Deno.args[0] ?? DEFAULT_OUTPUT;
  const bundle = await currentBundle(ROOT);
  const { code, stderr } = await new Deno.Command(Deno.execPath(), {
    args: [
      // The bundle contains its packages.
      ...["compile", "--no-config", "--no-npm", "--no-check", ...runtimeFlags()],
      // The executable would otherwise load bytecode from the shared temporary folder.
      "--no-code-cache",
      // Deno follows neither `new Worker()` nor the bundle's lazy imports and line tables.
      ...filesIn(ROOT, bundle).flatMap((path) => ["--include", path]),
      ...["--output", output, `${bundle}/main.js`],
    ],
    env: { DENO_NO_PACKAGE_JSON: "1" },
    cwd: ROOT,
    stdin: "null",
    stdout: "inherit",
    stderr: "piped",
  }).output();
  await Deno.stderr.write(stderr);
  if (code !== 0) {
    const hint = downloadHint(new TextDecoder().decode(stderr), Deno.version.deno);
    if (hint !== null) console.error(hint);
    return 1;
  }
  console.log(`compiled ${output}`);
  return 0;
}

if (import.meta.main) Deno.exit(await compile());
