// What a worker does when users have changed, and tells of what it refused them, as other workers ask over the bus.
import { CHANNEL, PATTERN, SHARD_CHANNEL } from "../../messages/messages.ts";
import type { Session } from "../../session.ts";
import type { UserPermissions } from "../../users/user_permissions.ts";
import type { Services } from "../services.ts";

/** Has a worker answer for its own clients. */
export function registerUserAnswers(services: Services): void {
  const { bus, denials } = services;
  bus.answer("users-changed", (askerId) => renewSessions(services, askerId as number));
  bus.answer("denials", (resets) => denials.take(resets as boolean));
}

/**
 * Goes by what users may do now. Clients whose user is gone, or may no longer listen to what they listen to, are closed;
 * the one that asks closes by itself, after its reply: gives whether it has to.
 */
export function renewSessions(services: Services, askerId: number): boolean {
  const { users, sessions } = services;
  users.refresh();
  let isAskerGone = false;
  for (const session of sessions.values()) {
    if (!session.isAuthenticated) continue;
    const permissions = users.permissionsOf(session.user);
    session.permissions = permissions;
    const mayStay = users.find(session.user) !== undefined &&
      (permissions === null || mayListenOn(services, session, permissions));
    if (mayStay) continue;
    if (session.id === askerId) isAskerGone = true;
    else session.kill();
  }
  return isAskerGone;
}

const SUBSCRIBE_COMMANDS = [
  [CHANNEL, "subscribe"],
  [SHARD_CHANNEL, "ssubscribe"],
  [PATTERN, "psubscribe"],
] as const;

/** Whether the client may still run the commands that started its MONITOR feed and its subscriptions. */
function mayListenOn(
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
