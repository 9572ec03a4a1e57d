// Checks the --unix-socket path before the workers listen, and removes a stale socket file.
import { reasonOf } from "../runtime/file_errors.ts";

/** Returns null if the path is now free, or else a one-line error. */
export async function freeUnixSocket(path: string): Promise<string | null> {
  const named = `--unix-socket ${JSON.stringify(path)}`;
  try {
    const { isSocket } = await Deno.lstat(path);
    if (!isSocket) return `${named} exists and is not a socket; choose another path`;
  } catch (error) {
    return error instanceof Deno.errors.NotFound ? null : `${named}: ${reasonOf(error)}`;
  }
  try {
    (await Deno.connect({ transport: "unix", path })).close();
    return `${named} is in use by another server`;
  } catch (error) {
    if (!(error instanceof Deno.errors.ConnectionRefused)) return `${named}: ${reasonOf(error)}`;
  }
  try {
    await Deno.remove(path);
    return null;
  } catch (error) {
    return `${named} is a stale socket and cannot be removed: ${reasonOf(error)}`;
  }
}
