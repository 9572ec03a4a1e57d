// The order of the runtimes' version numbers.

/** Returns a number that grows with the version. It ignores a suffix such as `-rc.1`. */
export function rankOf(version: string): number {
  const [major, minor, patch = 0] = version.split(".").map((part) => parseInt(part));
  return (major * 1000 + minor) * 1000 + patch;
}
