// Short descriptions of file system errors.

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
