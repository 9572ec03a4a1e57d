// Permission checks for keys that a command reaches without naming them: those of a search index,
// or of a SORT pattern.
import type { KeyAccess } from "../acl/user_permissions.ts";
import type { CommandContext } from "./context/context.ts";

export const READS: KeyAccess = { reads: true, writes: false };
export const CHANGES: KeyAccess = { reads: true, writes: true };
/** A list with only the empty prefix, which matches every key. */
export const EVERY_KEY: readonly Uint8Array[] = [new Uint8Array(0)];

/**
 * Whether the running command may access every key with one of the prefixes. If not, replies with
 * `error`.
 */
export function mayUsePrefixes(
  c: CommandContext,
  prefixes: readonly Uint8Array[],
  access: KeyAccess,
  error: string,
): boolean {
  const permissions = c.session.permissions;
  if (permissions === null || permissions.mayUsePrefixes(c.command, c, prefixes, access)) {
    return true;
  }
  return c.fail(error, false);
}
