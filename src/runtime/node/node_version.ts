// The versions of Node.js that can run the server, and those that it has been tested on.

/**
 * The first version with the fixes of Node's advisory of 11 November 2026. In older ones, any HTTP/2
 * client can end the process or read other connections' responses, before it gives a password.
 */
export const NODE_VERSION_MIN: string = "26.13.1";
/** The newest version that has passed all tests. The Dockerfile and `.ci/run` repeat it. */
export const NODE_VERSION_TESTED: string = "26.15.1";

/** Returns the error message if `version`, such as `20.19.2`, is too old, or else null. */
export function oldNodeError(version: string): string | null {
  if (rankOf(version) >= rankOf(NODE_VERSION_MIN)) return null;
  return `Node.js ${version} is too old, ${NODE_VERSION_MIN} or later is needed`;
}

export function isTestedNode(version: string): boolean {
  return rankOf(version) <= rankOf(NODE_VERSION_TESTED);
}

function rankOf(version: string): number {
  const [major, minor, patch = 0] = version.split(".").map((part) => parseInt(part));
  return (major * 1000 + minor) * 1000 + patch;
}
