// What a test requires of the machine. A test whose requirement is not met is skipped, and the
// reason is printed in the form that tools/gate/gate_report.ts reads.

import { delimiter, join } from "node:path";
import { findNode, selectedRuntime } from "../../tools/build/node_runtime.ts";
import { platform } from "../../src/runtime/platform.ts";

/** Spread into a test's definition: `Deno.test({ name, ...needs("redis-cli"), fn })`. */
export interface Need {
  readonly ignore: boolean;
  /** Why the test is skipped; empty if it runs. */
  readonly reason: string;
}

const MET: Need = { ignore: false, reason: "" };
const IS_WINDOWS = Deno.build.os === "windows";
const printed = new Set<string>();

function unmet(kind: "program" | "platform", ...names: string[]): Need {
  for (const name of names) {
    const line = `needs ${kind}: ${name}`;
    if (!printed.has(line)) console.log(line);
    printed.add(line);
  }
  return { ignore: true, reason: `needs ${names.join(", ")}` };
}

/** Requires all of `programs` on PATH; `a|b` accepts either. */
export function needs(...programs: string[]): Need {
  const missing = missingPrograms(programs).map((choice) => choice.split("|")[0]);
  return missing.length === 0 ? MET : unmet("program", ...missing);
}

/**
 * Requires a program that the caller has searched for. `name` is its row in
 * `tools/gate/test_programs.ts`.
 */
export function needsFound(isFound: boolean, name: string): Need {
  return isFound ? MET : unmet("program", name);
}

/**
 * Requires Linux, and that MAYFLY_TEST_PLATFORM selects no other system. `feature` is what the test
 * uses of it, such as "/proc".
 */
export function needsLinux(feature: string): Need {
  const isLinux = Deno.build.os === "linux" && platform.name.startsWith("linux-");
  return needsPlatform(isLinux, `Linux, for ${feature}`);
}

/** Requires any system but Windows. `feature` is what the test uses of it, such as "SIGSTOP". */
export function needsUnix(feature: string): Need {
  const isUnix = !IS_WINDOWS && !platform.name.startsWith("windows-");
  return needsPlatform(isUnix, `Linux or macOS, for ${feature}`);
}

/** Requires that the servers run on Deno. `feature` is what the test uses of it. */
export function needsDeno(feature: string): Need {
  return needsPlatform(selectedRuntime() === "deno", `Deno, for ${feature}`);
}

/** Requires a Node.js that can run the server, for a test that passes `runtime: "node"`. */
export function needsNodeRuntime(): Need {
  try {
    findNode();
    return MET;
  } catch {
    return unmet("program", "Node.js 26");
  }
}

/** Requires something that no package provides; `what` completes "needs ...". */
export function needsPlatform(isMet: boolean, what: string): Need {
  return isMet ? MET : unmet("platform", what);
}

/** Requires all of them. Spreading two needs into one definition would keep only the last. */
export function needsAll(...all: Need[]): Need {
  return all.find(({ ignore }) => ignore) ?? MET;
}

/** Requires PHP with phpredis. */
export function needsPhpRedis(): Need {
  const php = needs("php");
  if (php.ignore) return php;
  const isLoaded = succeeds("php", "-r", 'exit(extension_loaded("redis") ? 0 : 1);');
  return isLoaded ? MET : unmet("program", "php module redis");
}

/** The system's packages belong to the system's Python, which may not be first on PATH. */
const SYSTEM_PYTHON = "/usr/bin/python3";

/** A Python 3 that has the modules, or null. */
export function pythonWith(...names: string[]): string | null {
  const onPath = (Deno.env.get("PATH") ?? "").split(delimiter).map((folder) =>
    findProgram("python3", folder)
  );
  // Importing some libraries takes seconds, and makes them contact other hosts.
  const check = `import importlib.util as util; assert all(map(util.find_spec, ${
    JSON.stringify(names)
  }))`;
  return [SYSTEM_PYTHON, ...onPath.filter((path) => path !== null)].find((path) =>
    succeeds(path, "-c", check)
  ) ?? null;
}

/** Requires a module of Python 3. */
export function needsPythonModule(name: string): Need {
  return pythonWith(name) !== null ? MET : unmet("program", `python3 module ${name}`);
}

/** Requires the privilege to mount a tmpfs. */
export function needsTmpfs(): Need {
  const path = Deno.makeTempDirSync();
  try {
    const works = succeeds("mount", "-t", "tmpfs", "-o", "size=1m", "mayfly-test", path) &&
      succeeds("umount", path);
    return needsPlatform(works, "root on Linux, to mount a tmpfs");
  } finally {
    Deno.removeSync(path);
  }
}

/** Requires the privilege to create mount namespaces, and to run programs as other users. */
export function needsNamespaces(): Need {
  const works = Deno.uid() === 0 && succeeds("unshare", "--mount", "--net", "true");
  return needsPlatform(works, "root on Linux, to create namespaces");
}

/** Those of `programs` of which no alternative is on PATH. */
export function missingPrograms(programs: readonly string[]): string[] {
  return programs.filter((choice) => choice.split("|").every((name) => findProgram(name) === null));
}

/** The first executable called `name` in the folders of `path`, or null. */
export function findProgram(
  name: string,
  path: string = Deno.env.get("PATH") ?? "",
): string | null {
  for (const folder of path.split(delimiter)) {
    if (folder === "") continue;
    const file = join(folder, IS_WINDOWS ? `${name}.exe` : name);
    try {
      const info = Deno.statSync(file);
      if (info.isFile && (IS_WINDOWS || ((info.mode ?? 0) & 0o111) !== 0)) return file;
    } catch {
      // Missing, or in a folder that this user cannot read.
    }
  }
  return null;
}

function succeeds(program: string, ...args: string[]): boolean {
  try {
    return new Deno.Command(program, { args, stdout: "null", stderr: "null" }).outputSync().success;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    if (error instanceof Deno.errors.PermissionDenied) return false;
    throw error;
  }
}
