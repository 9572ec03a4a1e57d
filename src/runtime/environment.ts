// Environment variables that any thread may read, outside the server's configuration.

/** Returns "" if the variable is unset, or if the process has no permission to read it. */
export function readVariable(name: string): string {
  try {
    return Deno.env.get(name) ?? "";
  } catch {
    return "";
  }
}
