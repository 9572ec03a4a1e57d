// The messages for permission errors, in Redis's wording.
import { type Denial, DENIED_COMMAND, DENIED_KEY } from "./user_permissions.ts";
import type { DenialReason } from "./denial_log.ts";

/**
 * Returns the message for a denial. Only the verbose form, for ACL DRYRUN, names the key or
 * channel.
 */
export function denialMessage(
  { reason, command, object }: Denial,
  user: string,
  isVerbose: boolean,
): string {
  if (reason === DENIED_COMMAND) {
    return `User ${user} has no permissions to run the '${command}' command`;
  }
  const what = reason === DENIED_KEY ? "key" : "channel";
  return isVerbose
    ? `User ${user} has no permissions to access the '${textOf(object)}' ${what}`
    : `No permissions to access a ${what}`;
}

export function denialText(denial: Denial, user: string): string {
  return `NOPERM ${denialMessage(denial, user, false)}`;
}

/** Returns the error for a command that a script called. */
export function scriptDenialText(denial: Denial, user: string): string {
  return `ERR ACL failure in script: ${denialMessage(denial, user, false)}`;
}

/** Returns the error for a command in EXEC that was still allowed when it was queued. */
export function queuedDenialText({ reason }: Denial): string {
  return `NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. This command is no longer allowed for the following reason: ${
    reason === DENIED_COMMAND
      ? "no permission to execute the command or subcommand"
      : reason === DENIED_KEY
      ? "no permission to touch the specified keys"
      : "no permission to access one of the channels used as arguments"
  }`;
}

/** Returns the reason as ACL LOG names it. */
export function reasonWord({ reason }: Denial): DenialReason {
  return reason === DENIED_COMMAND ? "command" : reason === DENIED_KEY ? "key" : "channel";
}

function textOf(object: Uint8Array | string): string {
  return typeof object === "string" ? object : new TextDecoder().decode(object);
}
