// The permissions that accompany a restricted user's script or read of a table to another node, which
// checks its keys against them. That node may have other users, so a name would not be enough.
//
//   AS-USER | a JSON array of the user's name and selectors | the command's arguments
//
// A node that does not know this prefix sees an unknown command, and runs nothing.
import { Selector } from "../../acl/selector.ts";
import { User } from "../../acl/user.ts";
import { UserPermissions } from "../../acl/user_permissions.ts";
import type { Users } from "../../acl/users.ts";
import { latin1 } from "../../bytes/latin1.ts";

const PREFIX = "AS-USER";
const encoder = new TextEncoder(), decoder = new TextDecoder();

/** Returns the arguments that precede a command of this user. */
export function userPrefix(users: Users, name: string): Uint8Array[] {
  const selectors = (users.find(name) ?? new User(name)).selectors.map(({ text }) => text);
  return [PREFIX, JSON.stringify([name, ...selectors])].map((word) => encoder.encode(word));
}

/** Separates a forwarded command from its user's permissions, which are null if it has no prefix. */
export function splitUserPrefix(
  users: Users,
  args: readonly Uint8Array[],
): { permissions: UserPermissions | null; command: readonly Uint8Array[] } {
  if (latin1(args[0]) !== PREFIX) return { permissions: null, command: args };
  const [name, ...texts]: string[] = JSON.parse(decoder.decode(args[1])), user = new User(name);
  user.selectors = texts.map((text) => {
    const selector = new Selector();
    const isKnown = text.split(" ").every((rule) => selector.apply(rule, users.names) === null);
    // A rule of a later version may deny something, so its selector permits nothing.
    return isKnown ? selector : new Selector();
  });
  return { permissions: new UserPermissions(user, users.names().commands), command: args.slice(2) };
}
