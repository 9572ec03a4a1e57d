// `deno task compile`: builds a single executable, checks it, and only then gives it its name.

import { statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { oldDenoError } from "../../src/runtime/deno_version.ts";
import { isRuntimeUnavailable, writeCompiledExecutable } from "./compiled_executable.ts";
import { ROOT } from "./runtime_flags.ts";
import { writeSelfExtractingFile } from "./self_extracting_file.ts";
import { checkServer, unusedPorts } from "./smoke_check.ts";

const DEFAULT_OUTPUT = "dist/mayfly";
const IS_WINDOWS = Deno.build.os === "windows";
const USAGE = `Usage: deno task compile [--self-extracting] [OUTPUT]

Builds OUTPUT (default: ${DEFAULT_OUTPUT}) with \`deno compile\`, and checks that it serves. If the runtime
for that cannot be downloaded, or with --self-extracting, it packs this Deno and the server instead.`;
const DENORT_ADVICE =
  `For a compiled executable, get denort ${Deno.version.deno} from Deno's release, and run
\`DENORT_BIN=/path/to/denort deno task compile\`.`;

/** Writes the executable to `path`, and returns the name of its kind. */
async function build(path: string, isSelfExtracting: boolean): Promise<string> {
  if (!isSelfExtracting) {
    console.log("Running `deno compile`, which downloads its runtime once.");
    const errorOutput = await writeCompiledExecutable(path);
    if (errorOutput === null) return "a compiled executable";
    // A runtime that the user has named must not be replaced silently.
    if (Deno.env.get("DENORT_BIN") || !isRuntimeUnavailable(errorOutput)) {
      throw new Error(`\`deno compile\` failed:\n${errorOutput}`);
    }
    if (IS_WINDOWS) throw new Error(`${errorOutput}\n\n${DENORT_ADVICE}`);
    console.log(`The download failed, so this Deno is packed instead.\n${DENORT_ADVICE}`);
  }
  if (IS_WINDOWS) throw new Error("a self-extracting file needs Linux or macOS");
  await writeSelfExtractingFile(path);
  return "a self-extracting file";
}

/** Runs the smoke check in a temporary folder, without the user's settings. */
async function check(program: string): Promise<void> {
  // The system's temporary folder may be mounted noexec.
  const parent = Deno.env.get("MAYFLY_UNPACK_DIR");
  if (parent) Deno.mkdirSync(parent, { recursive: true, mode: 0o700 });
  const folder = Deno.makeTempDirSync({ prefix: "mayfly-check-", ...parent && { dir: parent } });
  for (const name of Object.keys(Deno.env.toObject())) {
    if (name.startsWith("MAYFLY_")) Deno.env.delete(name);
  }
  try {
    const [port, httpPort, proxyPort] = unusedPorts(3);
    const env = {
      MAYFLY_PORT: `${port}`,
      MAYFLY_HTTP_PORT: `${httpPort}`,
      MAYFLY_DATA_DIR: join(folder, "data"),
      MAYFLY_UNPACK_DIR: folder,
      MAYFLY_WORKERS: "2",
      MAYFLY_LOG_LEVEL: "error",
    };
    await checkServer({ program, args: ["serve"], env, port, httpPort, proxyPort });
  } catch (error) {
    throw new Error(`the executable failed its check: ${(error as Error).message}`);
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
}

async function compile(output: string, isSelfExtracting: boolean): Promise<void> {
  const tooOld = oldDenoError(Deno.version.deno, "compile");
  if (tooOld !== null) throw new Error(tooOld);
  const path = resolve(ROOT, output);
  const existing = statSync(path, { throwIfNoEntry: false });
  if (existing && !(existing.isFile() && (IS_WINDOWS || (existing.mode & 0o100) !== 0))) {
    throw new Error(`cannot replace ${output}: it is not an executable file`);
  }
  Deno.mkdirSync(dirname(path), { recursive: true });
  const staging = Deno.makeTempDirSync({ dir: dirname(path), prefix: ".tmp-" });
  try {
    const candidate = join(staging, basename(path));
    const kind = await build(candidate, isSelfExtracting);
    await check(candidate);
    Deno.renameSync(candidate, path);
    console.log(`compiled ${output}: ${kind} of ${Math.round(statSync(path).size / 1e6)} MB`);
  } finally {
    Deno.removeSync(staging, { recursive: true });
  }
}

try {
  const { values, positionals } = parseArgs({
    args: Deno.args,
    options: { "self-extracting": { type: "boolean" }, help: { type: "boolean", short: "h" } },
    allowPositionals: true,
  });
  if (positionals.length > 1) throw new Error(`expected one output path\n${USAGE}`);
  const output = positionals[0] ?? DEFAULT_OUTPUT;
  const suffix = IS_WINDOWS && !output.endsWith(".exe") ? ".exe" : "";
  if (values.help) console.log(USAGE);
  else await compile(output + suffix, values["self-extracting"] === true);
} catch (error) {
  console.error(`mayfly: ${(error as Error).message}`);
  Deno.exit(1);
}
