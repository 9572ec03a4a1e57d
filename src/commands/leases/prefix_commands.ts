// DELPREFIX: a new version of a model makes all that the old one has answered worthless.
import { type Command, defineCommand, keyPrefixes, OWN_SINCE } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { EMPTY_PREFIX } from "../error_replies.ts";

/** DELPREFIX prefix [prefix ...] */
function delprefix(c: CommandContext): void {
  const prefixes: Uint8Array[] = [];
  for (let i = 1; i < c.argCount; i++) prefixes.push(c.argBytes(i).slice());
  if (prefixes.some(({ length }) => length === 0)) return c.reply.error(EMPTY_PREFIX);
  const removal = c.removals.byPrefix(c.session.database, prefixes);
  c.park(removal.then((count) => (reply) => reply.integer(count)));
}

export const PREFIX_COMMANDS: readonly Command[] = [defineCommand({
  name: "delprefix",
  syntax: "prefix...",
  arity: -2,
  keys: [keyPrefixes(1, -1, "RM delete")],
  flags: ["write", "slow", "all_groups"],
  unlistedFlags: ["no_multi"],
  categories: ["keyspace", "dangerous"],
  group: "generic",
  since: OWN_SINCE,
  complexity: "O(N), N the number of keys in the database",
  example: "<prefix> <prefix>",
  summary: "Delete all keys that begin with one of the prefixes, while others are served",
  run: delprefix,
})];
