// The lifetime of the instrumented copy, and of the processes and temporary files of its tests.
import { rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseSeed, SEED_VARIABLE } from "../gate/seed_variable.ts";
import { killRunningSteps } from "../gate/step_process.ts";
import { createInstrumentedCopy, type InstrumentedCopy } from "./instrumented_copy.ts";
import { ProbedRunner } from "./probed_runner.ts";

export interface Workspace {
  /** The working tree that was copied. */
  readonly root: string;
  /** The absolute path of the folder for results. */
  readonly output: string;
  readonly copy: InstrumentedCopy;
  readonly runner: ProbedRunner;
  /** The seed of the randomized tests. */
  readonly seed: number;
}

/**
 * Copies the project in the working directory, and changes to the copy. When this process exits,
 * its tests are killed and the copy is removed. Throws if another process uses `outputFolder`.
 */
export function openWorkspace(outputFolder: string): Workspace {
  const root = Deno.cwd();
  const output = resolve(outputFolder);
  const seed = parseSeed(Deno.env.get(SEED_VARIABLE));
  Deno.mkdirSync(output, { recursive: true });
  // Deno caches compiled modules by path, so a fixed path saves time and disk space.
  const target = join(output, "instrumented_copy");
  const lock = Deno.openSync(`${target}.lock`, { create: true, write: true });
  if (!lock.tryLockSync(true)) {
    throw new Error(`Cannot use ${output}: another run is using it; choose another --output`);
  }
  const scratch = Deno.makeTempDirSync({ prefix: "mayfly_" });
  // Some tests run programs as other users.
  if (Deno.build.os !== "windows") Deno.chmodSync(scratch, 0o711);
  globalThis.addEventListener("unload", () => {
    killRunningSteps();
    Deno.chdir(root);
    removeFolder(target);
    removeFolder(scratch);
    lock.close();
  });
  Deno.addSignalListener("SIGINT", () => Deno.exit(130));
  Deno.addSignalListener("SIGTERM", () => Deno.exit(143));
  removeFolder(target);
  const copy = createInstrumentedCopy(root, target);
  Deno.chdir(target);
  return { root, output, copy, runner: new ProbedRunner(copy.root, scratch, seed), seed };
}

function removeFolder(path: string): void {
  // A process that was just killed may still create a file.
  rmSync(path, { recursive: true, force: true, maxRetries: 3 });
}
