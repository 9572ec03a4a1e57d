// Completes a change of users: the reply waits until it is in force on every worker, and in a
// cluster on every node that is alive.
//
// The node that gets the command sends it to the primary of each shard group, its own included, at
// the level ALL. Cluster clients send it to all nodes, so a primary must accept a change repeatedly.
//
// A change that is harmless to repeat is first made on that node too, because a replica's
// configuration may have users that its primary's lacks.
import { DEFAULT_LINE } from "../../acl/configured_password.ts";
import { DEFAULT_USER, type Users } from "../../acl/users.ts";
import { sha256Hex } from "../../bytes/digest.ts";
import { ReplyCursor } from "../../bytes/reply_cursor.ts";
import { slotCount, SLOTS } from "../../bytes/slots.ts";
import { BUS_TIMEOUT_MS } from "../../process/bus.ts";
import { type GroupFacts, LOG_FULL } from "../../process/shared_cluster_state.ts";
import { LOADING } from "../../protocol/error_replies.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { Client } from "../cluster/client_view.ts";
import type { CommandContext } from "../context/context.ts";
import type { Finish } from "../context/wait.ts";

const NOT_SENT = "ERR the change of users has not reached the shard groups: repeat the command";
const MINUS = 45;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Runs a subcommand of ACL on a group's primary. Rejects unless it succeeds. */
type AskPrimary = (words: readonly string[]) => Promise<Uint8Array>;
/** Makes a change on one group. Resolves to the count in its reply, or 0. */
export type GroupChange = (ask: AskPrimary) => Promise<number>;
type Reply = (reply: ReplyWriter, count: number) => void;

/** An error reply of a primary. */
class Rejection extends Error {}

/** Whether this node must send the running command's change to the shard groups. */
export function sendsToGroups({ services, session }: CommandContext): boolean {
  return services.shardGroups !== null && session.isNode !== true;
}

/** Returns the error if this node could not replicate a change of users now, or else null. */
export function userChangeRefusal({ services }: CommandContext): string | null {
  const { cluster } = services;
  if (cluster === null) return null;
  const { facts } = cluster;
  if (facts === null || facts.groups.length === 0) return LOADING;
  const isDown = cluster.logState >= LOG_FULL || facts.isDown === true;
  return isDown ? `MISCONF no user was changed: ${facts.problem}` : null;
}

/**
 * Replies once the change is in force, with the highest count that a group has returned. Then
 * closes the connection if its own user was deleted.
 */
export function replyAfterUsersChange(
  c: CommandContext,
  change: GroupChange,
  reply: Reply = (writer) => writer.ok(),
): void {
  const { services, session } = c;
  services.cluster?.noteCatalogChange();
  if (!sendsToGroups(c)) return c.park(renewWorkers(c, (writer) => reply(writer, 0)));
  // EXEC runs a command under its locks if that has failed ahead of them, and cannot wait there.
  if (c.isInTransaction) return c.reply.error(NOT_SENT);
  const client = { services, session };
  // EXEC starts all of its changes at once, and they must arrive in order.
  const previous = session.userChange ?? Promise.resolve();
  const finished: Promise<Finish> = previous.then(async () => {
    const outcome = await changeGroups(client, change);
    const finish = await renewWorkers(client, (writer) => {
      if (typeof outcome === "string") writer.error(outcome);
      else reply(writer, outcome);
    });
    if (session.userChange === finished) session.userChange = null;
    return finish;
  });
  session.userChange = finished;
  c.park(finished);
}

/** Makes this node's workers apply the users to their connections. */
function renewWorkers({ services, session }: Client, finish: Finish): Promise<Finish> {
  return services.bus.ask<boolean>("users-changed", session.id, BUS_TIMEOUT_MS).then(
    (answers) => (writer) => {
      finish(writer);
      if (answers.includes(true)) session.isClosing = true;
    },
    (error: Error) => (writer) => writer.error(`ERR ${error.message}`),
  );
}

/** Returns the highest count of a group, or an error. */
async function changeGroups(
  { services, session }: Client,
  change: GroupChange,
): Promise<number | string> {
  const facts = services.cluster!.facts!;
  const groups = groupsInUse(facts);
  const results = await Promise.allSettled(groups.map((group) =>
    change(async (words) => {
      const args = ["ACL", ...words].map((word) => encoder.encode(word));
      const reply = await services.shardGroups!.askForAllReplicas(session, group, args);
      if (reply === null) throw new Error("no primary has confirmed it");
      if (reply[0] === MINUS) throw new Rejection(new ReplyCursor(reply, 1).text());
      return reply;
    })
  ));
  const errors: Error[] = results.flatMap((each) => each.status === "rejected" ? each.reason : []);
  const isInvalid = errors.length === groups.length &&
    errors.every((error) => error instanceof Rejection && error.message === errors[0].message);
  if (isInvalid) return errors[0].message;
  const missed = results.flatMap((each, i) =>
    each.status === "rejected" ? `shard group ${groups[i]} (${each.reason.message})` : []
  );
  if (slotCount(facts.groups.flatMap(({ slots }) => slots)) < SLOTS) {
    missed.push("the owners of some slots, which this node does not know yet");
  }
  if (missed.length > 0) {
    return `ERR the change of users may not have reached ${missed.join(", ")}: repeat the command`;
  }
  return Math.max(...results.map((each) => each.status === "fulfilled" ? each.value : 0));
}

/**
 * A group without slots still forwards its clients' commands. One that has been stopped copies the
 * users when it returns; see user_copy.ts.
 */
function groupsInUse({ groups }: GroupFacts): number[] {
  return groups
    .filter(({ slots, members }) =>
      slots.length > 0 || members.some(({ health }) => health !== "dead")
    )
    .map(({ number }) => number);
}

/** The change of ACL SETUSER. Passwords travel as hashes. */
export function settingUser(name: string, rules: readonly string[]): GroupChange {
  return async (ask) => {
    await ask(["SETUSER", name, ...rules.map(withHashedPassword)]);
    return 0;
  };
}

function withHashedPassword(rule: string): string {
  if (rule[0] !== ">" && rule[0] !== "<") return rule;
  return (rule[0] === ">" ? "#" : "!") + sha256Hex(encoder.encode(rule.slice(1)));
}

/** The change of ACL DELUSER. */
export function deletingUsers(names: readonly string[]): GroupChange {
  return async (ask) => new ReplyCursor(await ask(["DELUSER", ...names]), 1).number();
}

/**
 * The change of ACL LOAD, after this node has loaded `fileText`. The primaries do not read their own
 * files, which may be outdated.
 */
export function copyingUsers(users: Users, fileText: string): GroupChange {
  const hasDefault = DEFAULT_LINE.test(fileText);
  const wanted = new Map(users.all.map(({ name, line }) => [name, line]));
  return async (ask) => {
    const lines = new Set(stringsOf(await ask(["LIST"])));
    const removed = [...lines].map((line) => line.split(" ")[1]).filter((name) =>
      !wanted.has(name)
    );
    if (removed.length > 0) await deletingUsers(removed)(ask);
    for (const [name, line] of wanted) {
      if (lines.has(line) || name === DEFAULT_USER && !hasDefault) continue;
      await settingUser(name, ["reset", ...line.split(" ").slice(2)])(ask);
    }
    return 0;
  };
}

/** Decodes an array of bulk strings. */
function stringsOf(reply: Uint8Array): string[] {
  const cursor = new ReplyCursor(reply, 1);
  return Array.from({ length: cursor.number() }, () => {
    cursor.type();
    const length = cursor.number();
    const start = cursor.skip(length);
    return decoder.decode(reply.subarray(start, start + length));
  });
}
