// The permission check for routes and feeds that run no command. They need the permission for the
// command that returns the same information.
import type { Session } from "../../session.ts";
import { denialText } from "../../acl/denial_text.ts";
import { DENIED_COMMAND } from "../../acl/user_permissions.ts";

/**
 * Returns the error that the session would get for `command`, which is named in lower case, or null
 * if it may run the command.
 */
export function commandDenial({ permissions, user }: Session, command: string): string | null {
  return permissions === null || permissions.mayRun(command)
    ? null
    : denialText({ reason: DENIED_COMMAND, command, object: command }, user);
}
