// Short descriptions of file system errors.
import { isAbsolute, resolve } from "node:path";

/**
 * Like `reasonOf()`, but says where a missing file with a relative path was expected. `deno task` and
 * service managers choose a working directory that is not the user's.
 */
export function reasonAt(path: string, error: unknown): string {
  const reason = reasonOf(error);
  if (!(error instanceof Deno.errors.NotFound) || isAbsolute(path)) return reason;
  try {
    return `${reason} at ${JSON.stringify(resolve(path))}`;
  } catch {
    // The working directory has been deleted.
    return reason;
  }
}

/** Describes an error thrown by Deno's file functions, to follow `cannot read ...:`. */
export function reasonOf(error: unknown): string {
  if (error instanceof Deno.errors.NotFound) return "no such file";
  if (error instanceof Deno.errors.PermissionDenied) return "permission denied";
  if (error instanceof Deno.errors.IsADirectory) return "it is a directory";
  if (error instanceof Deno.errors.NotCapable) {
    return "started without the required Deno permission";
  }
  return error instanceof Error ? error.message.split("\n")[0] : String(error);
}

/** Whether the operating system denied access, as opposed to a mistake in the command line. */
export function isDenied(error: unknown): boolean {
  return error instanceof Deno.errors.PermissionDenied;
}
