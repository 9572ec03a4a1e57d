// Says in a few words why a file could not be used; it knows no file.

/** The reason behind `cannot read ...:`, from what Deno's functions throw. */
export function reasonOf(error: unknown): string {
  if (error instanceof Deno.errors.NotFound) return "no such file";
  if (error instanceof Deno.errors.PermissionDenied) return "permission denied";
  if (error instanceof Deno.errors.IsADirectory) return "it is a directory";
  if (error instanceof Deno.errors.NotCapable) {
    return "started without the required Deno permission";
  }
  return error instanceof Error ? error.message.split("\n")[0] : String(error);
}

/** Whether the system refuses it to this user: another command line would not help. */
export function isDenied(error: unknown): boolean {
  return error instanceof Deno.errors.PermissionDenied;
}
