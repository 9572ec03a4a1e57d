// The versions of Node.js that can run the server, and those that it has been tested on.
import { taskCommands } from "../deno_version.ts";
import { rankOf } from "../version_rank.ts";

/** The first version whose `JSON.parse` cannot corrupt memory (CVE-2026-143945). */
export const NODE_VERSION_MIN: string = "26.15.1";
/** The newest version that has passed all tests. The Dockerfile and `.ci/run` repeat it. */
export const NODE_VERSION_TESTED: string = "26.15.1";

/** The sentence that follows the refusal of an old version. */
export const OLD_NODE_REMEDY: string = "To use Deno in a checkout, unset MAYFLY_RUNTIME and run " +
  taskCommands("serve");

/** Returns the error message if `version`, such as `20.19.2`, is too old, or else null. */
export function oldNodeError(version: string): string | null {
  if (rankOf(version) >= rankOf(NODE_VERSION_MIN)) return null;
  return `Node.js ${version} is too old, ${NODE_VERSION_MIN} or later is needed. ${OLD_NODE_REMEDY}`;
}

export function isTestedNode(version: string): boolean {
  return rankOf(version) <= rankOf(NODE_VERSION_TESTED);
}
