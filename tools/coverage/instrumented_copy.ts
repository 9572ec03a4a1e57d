// Copies the working tree, and passes each `if` condition of the copy's `src/` through the probe.
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { applyEdits } from "../build/code_edits.ts";
import { CONDITIONS_MAX } from "./condition_probe.ts";
import { type Condition, findConditions } from "./conditions.ts";
import { gitFiles, gitOutput } from "./git_output.ts";

export interface InstrumentedCopy {
  /** Ends with a separator. */
  readonly root: string;
  readonly conditions: readonly Condition[];
  /** A hash of the copied files. */
  readonly fingerprint: string;
}

const PROBE_PATH = "src/condition_probe.ts";

/** Creates the copy in the new folder `target`. It has every file that git does not ignore. */
export function createInstrumentedCopy(root: string, target: string): InstrumentedCopy {
  const paths = [...new Set(gitFiles(root, "--cached", "--others"))]
    .filter((path) => existsSync(join(root, path)) && Deno.statSync(join(root, path)).isFile)
    .sort();
  // Some tests run earlier releases from the history.
  gitOutput(root, "clone", "--quiet", "--shared", "--no-checkout", ".", target);
  gitOutput(target, "read-tree", "HEAD");
  const hash = createHash("sha256");
  const conditions: Condition[] = [];
  for (const path of paths) {
    const copied = join(target, path);
    Deno.mkdirSync(dirname(copied), { recursive: true });
    Deno.copyFileSync(join(root, path), copied);
    hash.update(`${path}\0`).update(Deno.readFileSync(copied));
    if (!path.startsWith("src/") || !path.endsWith(".ts")) continue;
    const source = Deno.readTextFileSync(copied);
    const found = findConditions(path, source, conditions.length);
    if (found.length > 0) Deno.writeTextFileSync(copied, instrument(path, source, found));
    conditions.push(...found);
  }
  if (conditions.length > CONDITIONS_MAX) {
    throw new Error(`Cannot instrument ${conditions.length} conditions: raise CONDITIONS_MAX`);
  }
  Deno.copyFileSync(new URL("condition_probe.ts", import.meta.url), join(target, PROBE_PATH));
  return { root: `${target}/`, conditions, fingerprint: hash.digest("hex") };
}

/** Returns the instrumented module. Its import comes last, so that all lines keep their numbers. */
function instrument(path: string, source: string, conditions: readonly Condition[]): string {
  const edits = conditions.flatMap(({ id, start, end }) => [
    { start, end: start, text: `probeCondition(${id}, !!(` },
    { start: end, end, text: "))" },
  ]);
  const probe = posix.relative(posix.dirname(path), PROBE_PATH);
  return `${applyEdits(source, edits)}\nimport { probeCondition } from "./${probe}";\n`;
}
