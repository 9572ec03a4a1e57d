// The source of a released commit, from the clone's history.
import { execFileSync, spawnSync } from "node:child_process";
import { type Need, needs, needsAll, needsPlatform } from "../needs.ts";
import { ROOT } from "./serve_task.ts";

/** The release from which a cluster can be upgraded node by node: 0.13.0. */
export const PREVIOUS_COMMIT = "afd0eb95";

/** Requires a commit, which a shallow clone or an archive lacks. */
export function needsCommit(commit: string): Need {
  const { status } = spawnSync("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: ROOT });
  return needsAll(needs("git"), needsPlatform(status === 0, "a clone with the released commits"));
}

/** Extracts a commit into `directory`, and returns the path of its main module. */
export function extractCommit(commit: string, directory: string): string {
  const paths = ["src", "deno.json", "deno.lock"];
  execFileSync("git", ["archive", "-o", `${directory}/source.tar`, commit, ...paths], {
    cwd: ROOT,
  });
  execFileSync("tar", ["-xf", "source.tar"], { cwd: directory });
  return `${directory}/src/main.ts`;
}
