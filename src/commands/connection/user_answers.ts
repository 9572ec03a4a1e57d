// The bus requests that apply ACL changes to a worker's clients and collect its ACL log.
import { CHANNEL, PATTERN, SHARD_CHANNEL } from "../../pubsub/messages.ts";
import type { Session } from "../../session.ts";
import type { UserPermissions } from "../../acl/user_permissions.ts";
import type { Services } from "../services.ts";

/** Registers this worker's handlers for `users-changed` and `denials`. */
export function registerUserAnswers(services: Services): void {
  const { bus, denials } = services;
  bus.answer("users-changed", (callerId) => renewSessions(services, callerId as number));
  bus.answer("denials", (resets) => denials.take(resets as boolean));
}

/**
 * Reloads the permissions of all sessions. Disconnects each client whose user was deleted or has
 * lost permission for its subscriptions. The client `callerId` is not disconnected. The result is
 * true if it must be closed after its reply.
 */
export function renewSessions(services: Services, callerId: number): boolean {
  const { users, sessions } = services;
  users.refresh();
  let mustCloseCaller = false;
  for (const session of sessions.values()) {
    if (!session.isAuthenticated) continue;
    const permissions = users.permissionsOf(session.user);
    session.permissions = permissions;
    const mayStay = users.find(session.user) !== undefined &&
      (permissions === null || mayKeepSubscriptions(services, session, permissions));
    if (mayStay) continue;
    if (session.id === callerId) mustCloseCaller = true;
    // A client that is changing users becomes the caller once its change is complete.
    else if (session.userChange == null) session.kill();
  }
  return mustCloseCaller;
}

const SUBSCRIBE_COMMANDS = [
  [CHANNEL, "subscribe"],
  [SHARD_CHANNEL, "ssubscribe"],
  [PATTERN, "psubscribe"],
] as const;

/**
 * Returns whether the client may still run the commands that started its MONITOR feed and its
 * subscriptions.
 */
function mayKeepSubscriptions(
  { messages }: Services,
  session: Session,
  permissions: UserPermissions,
): boolean {
  if (session.isMonitor && !permissions.mayRun("monitor")) return false;
  return session.subscriptions === null ||
    SUBSCRIBE_COMMANDS.every(([kind, command]) =>
      messages.namesOf(session, kind)
        .every((name) =>
          permissions.mayRun(command) && permissions.mayUseChannel(name, kind === PATTERN)
        )
    );
}
