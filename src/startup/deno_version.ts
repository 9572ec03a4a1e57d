// The check for a version of Deno that is too old to run the server.

const MAJOR_MIN = 2, MINOR_MIN = 7;
/** The version that the README, the npm package and CI pin. The image has a later one. */
export const TESTED_VERSION = "2.9.11";

/** Returns the error message if `version` is too old for the task, or else null. */
export function oldDenoError(version: string, task = "serve"): string | null {
  const [major, minor] = version.split(".").map(Number);
  if (major > MAJOR_MIN || (major === MAJOR_MIN && minor >= MINOR_MIN)) return null;
  return `Deno ${version} is too old, ${MAJOR_MIN}.${MINOR_MIN} or later is needed. ` +
    `Run: npx --yes deno@${TESTED_VERSION} task ${task}`;
}
