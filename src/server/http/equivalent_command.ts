// Routes and feeds that run no command need the permission for the command that returns the same
// information.
import type { Session } from "../../session.ts";
import { denialText } from "../../users/denial_text.ts";
import { DENIED_COMMAND } from "../../users/user_permissions.ts";

/**
 * Returns the error that `command`, named in lower case, would get; null if the session may run it.
 */
export function commandDenial({ permissions, user }: Session, command: string): string | null {
  return permissions === null || permissions.mayRun(command)
    ? null
    : denialText({ reason: DENIED_COMMAND, command, object: command }, user);
}
