// The versions of Deno that can run the server, and the commands that fetch one.
import { rankOf } from "./version_rank.ts";

/** The first version whose `JSON.parse` cannot corrupt memory (CVE-2026-143945). */
export const DENO_VERSION_MIN: string = "2.9.9";
/** The version that the README, the npm package and CI pin. */
export const TESTED_VERSION: string = "2.9.11";
/** The last version on PyPI, which `uvx` and the image use. */
export const PYPI_VERSION: string = "2.9.10";

/** Returns the commands that run a task of a checkout on a supported Deno. */
export function taskCommands(task: string): string {
  return `\`npx --yes deno@${TESTED_VERSION} task ${task}\` or ` +
    `\`uvx deno@${PYPI_VERSION} task ${task}\``;
}

/** Returns the error message if `version` is too old for the task, or else null. */
export function oldDenoError(version: string, task = "serve"): string | null {
  if (rankOf(version) >= rankOf(DENO_VERSION_MIN)) return null;
  return `Deno ${version} is too old, ${DENO_VERSION_MIN} or later is needed. ` +
    `Run ${taskCommands(task)}`;
}
