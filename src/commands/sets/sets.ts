// Commands on a single set, and SMOVE.
import { WRONG_TYPE } from "../../protocol/error_replies.ts";
import { TYPE_SET } from "../../store/store.ts";
import { CHANGE, CHANGE_ALL, defineCommands, keyAt, READ } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { isSameKey } from "../keys/key_moves.ts";
import { hasLogSpaceForMove, hasLogSpaceForNames } from "../../keyspace/long_names.ts";
import { replyMember } from "../../keyspace/set_access.ts";

/** SADD key member [member ...] */
function sadd(c: CommandContext): void {
  const { members } = c;
  if (members.findForWrite(1) < 0 || !c.mayGrow() || !hasLogSpaceForNames(c)) return;
  const added = members.add(1, 2, c.argCount);
  members.commit("sadd", 1);
  if (added >= 0) c.reply.integer(added);
}

/** SREM key member [member ...] */
function srem(c: CommandContext): void {
  const { members } = c, found = members.findForWrite(1);
  if (found < 0 || !hasLogSpaceForNames(c)) return;
  let removed = 0;
  for (let i = 2; found !== 0 && i < c.argCount; i++) if (members.remove(i)) removed++;
  if (removed > 0) members.commit("srem", 1);
  c.reply.integer(removed);
}

/** SMOVE source destination member */
function smove(c: CommandContext): void {
  const { members } = c, found = members.findForWrite(1);
  if (found < 0) return;
  if (found === 0) return c.reply.integer(0);
  const isMember = members.has(3);
  if (!isMember || isSameKey(c, 1, 2)) {
    if (c.peek(2) !== 0 && c.type !== TYPE_SET) return c.reply.error(WRONG_TYPE);
    return c.reply.integer(isMember ? 1 : 0);
  }
  if (members.findForWrite(2) < 0 || !c.mayGrow() || !hasLogSpaceForMove(c, 3)) return;
  // Add before removing, because only adding can run out of memory.
  const added = members.add(2, 3, 4);
  members.commit(null, 2);
  if (added < 0) return;
  members.findForWrite(1);
  members.remove(3);
  members.commit("srem", 1);
  if (added > 0) c.notify("sadd", 2);
  c.reply.integer(1);
}

/** SISMEMBER key member */
function sismember(c: CommandContext): void {
  const { members } = c, found = members.find(1);
  if (found >= 0) c.reply.integer(found !== 0 && members.has(2) ? 1 : 0);
}

/** SMISMEMBER key member [member ...] */
function smismember(c: CommandContext): void {
  const { members } = c, found = members.find(1);
  if (found < 0) return;
  c.reply.array(c.argCount - 2);
  for (let i = 2; i < c.argCount; i++) c.reply.integer(found !== 0 && members.has(i) ? 1 : 0);
}

/** SCARD key */
function scard(c: CommandContext): void {
  const found = c.members.find(1);
  if (found >= 0) c.reply.integer(found === 0 ? 0 : c.members.set.count);
}

/** SMEMBERS key */
function smembers(c: CommandContext): void {
  const { members, members: { set } } = c, found = members.find(1);
  if (found < 0) return;
  if (found === 0) return c.reply.set(0);
  if (!members.mayIterate()) return;
  const { pieces } = members;
  if (pieces > 0) {
    return c.runners.longReads.run(c, { pieces, read: (from, end) => replyPieces(c, from, end) });
  }
  c.reply.set(set.count);
  for (set.rewind(); set.next();) replyMember(c, set);
}

/** Replies with the pieces `[from, end)` of a large set. Returns false if the read must restart. */
function replyPieces(c: CommandContext, from: number, end: number): boolean {
  const { members, members: { set } } = c;
  if (!members.resume(from, end)) return false;
  if (from === 0) c.reply.set(set.count);
  while (set.next()) replyMember(c, set);
  return true;
}

export const SET_COMMANDS = defineCommands("set", [
  {
    name: "sadd",
    syntax: "key member...",
    keys: [keyAt(1, "RW insert")],
    kind: CHANGE,
    flags: ["denyoom", "fast", "small_effects"],
    complexity: "O(1)",
    summary: "Add members to a set",
    run: sadd,
  },
  {
    name: "srem",
    syntax: "key member...",
    keys: [keyAt(1, "RW delete")],
    kind: CHANGE,
    flags: ["fast", "small_effects"],
    complexity: "O(N)",
    summary: "Remove members from a set",
    run: srem,
  },
  {
    name: "smove",
    syntax: "source:key destination:key#1 member",
    keys: [keyAt(1, "RW access delete"), keyAt(2, "RW insert")],
    kind: CHANGE_ALL,
    flags: ["fast", "small_effects"],
    complexity: "O(1)",
    summary: "Move a member from one set to another",
    run: smove,
  },
  {
    name: "sismember",
    syntax: "key member",
    keys: [keyAt(1, "RO")],
    kind: READ,
    flags: ["fast"],
    complexity: "O(1)",
    summary: "Check whether a member is in a set",
    run: sismember,
  },
  {
    name: "smismember",
    syntax: "key member...",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    flags: ["fast"],
    since: "6.2.0",
    complexity: "O(N)",
    summary: "Check which of several members are in a set",
    run: smismember,
  },
  {
    name: "scard",
    syntax: "key",
    keys: [keyAt(1, "RO")],
    kind: READ,
    flags: ["fast"],
    complexity: "O(1)",
    summary: "Return the number of members in a set",
    run: scard,
  },
  {
    name: "smembers",
    syntax: "key",
    keys: [keyAt(1, "RO access")],
    kind: READ,
    complexity: "O(N)",
    tips: "nondeterministic_output_order",
    summary: "Return all members of a set",
    run: smembers,
  },
]);
