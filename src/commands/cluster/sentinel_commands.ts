// The discovery commands of Redis Sentinel. Every node answers them, with each shard group as a
// master.
import {
  type GroupFacts,
  type GroupOfSlots,
  hostAndPort,
  isLeading,
  type MemberFacts,
} from "../../process/shared_cluster_state.ts";
import { CLAIM_MS } from "../../limits.ts";
import { CLUSTER_DISABLED, LOADING } from "../../protocol/error_replies.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { CommandContext } from "../context/context.ts";
import { type Command, defineCommand, defineContainer } from "../define_command.ts";

const NO_SUCH_MASTER = "ERR No such master with that name";

type Fields = Readonly<Record<string, string | number>>;

/** The cluster's name if one group has all slots, otherwise `<name>-<group>`. */
export function masterNameOf({ name, groups }: GroupFacts, group: GroupOfSlots): string {
  const isOnly = group.slots.length > 0 &&
    groups.every((each) => each === group || !each.slots.length);
  return isOnly ? name : `${name}-${group.number}`;
}

function findGroup(c: CommandContext, facts: GroupFacts): GroupOfSlots | undefined {
  const name = c.argText(2);
  return facts.groups.find((group) =>
    name === masterNameOf(facts, group) || name === `${facts.name}-${group.number}`
  );
}

/** Returns the primary, or the failed primary until it is replaced. */
function masterOf({ members }: GroupOfSlots): MemberFacts | undefined {
  return members.find(isLeading) ?? members.find(({ role }) => role === "primary");
}

function instanceFields({ address, node, health }: MemberFacts, type: string): Fields {
  const [ip, port] = hostAndPort(address);
  const flags = health === "alive" ? type : `s_down,${type},disconnected`;
  return { name: address, ip, port, runid: node, flags, "down-after-milliseconds": CLAIM_MS };
}

function replicasOf({ members }: GroupOfSlots): MemberFacts[] {
  return members.filter(({ role }) => role !== "primary");
}

/** The other nodes of the group, which answer these commands too. */
function sentinelsOf({ members: [own] }: GroupFacts, { members }: GroupOfSlots): MemberFacts[] {
  return members.filter(({ node, health }) => node !== own!.node && health !== "dead");
}

function masterFields(facts: GroupFacts, group: GroupOfSlots, master: MemberFacts): Fields {
  return {
    ...instanceFields(master, "master"),
    name: masterNameOf(facts, group),
    "role-reported": "master",
    "config-epoch": master.epoch,
    "num-slaves": replicasOf(group).length,
    "num-other-sentinels": sentinelsOf(facts, group).length,
    quorum: 1,
  };
}

function replicaFields(group: GroupOfSlots, replica: MemberFacts): Fields {
  const master = group.members.find(isLeading),
    [host, port] = hostAndPort(master?.address ?? "?:0");
  const isLoading = replica.role === "loading";
  return {
    // Clients read from any replica that is not flagged as down.
    ...instanceFields(isLoading ? { ...replica, health: "suspect" } : replica, "slave"),
    "role-reported": "slave",
    "master-link-status": master === undefined || isLoading ? "err" : "ok",
    "master-host": host,
    "master-port": port,
    "slave-priority": 100,
    "slave-repl-offset": replica.sequence,
    "replica-announced": 1,
  };
}

function writeFields(reply: ReplyWriter, fields: Fields): void {
  reply.map(Object.keys(fields).length);
  for (const text of Object.entries(fields).flat()) reply.bulkText(String(text));
}

function writeList(reply: ReplyWriter, list: readonly Fields[]): void {
  reply.array(list.length);
  for (const fields of list) writeFields(reply, fields);
}

/** SENTINEL GET-MASTER-ADDR-BY-NAME name */
function masterAddress(c: CommandContext, facts: GroupFacts): void {
  const group = findGroup(c, facts), master = group && masterOf(group);
  if (master === undefined) return c.reply.nilArray();
  c.reply.array(2);
  for (const text of hostAndPort(master.address)) c.reply.bulkText(text);
}

/** SENTINEL MASTERS */
function masters({ reply }: CommandContext, facts: GroupFacts): void {
  const list = facts.groups.flatMap((group) => {
    const master = masterOf(group);
    return master === undefined ? [] : [masterFields(facts, group, master)];
  });
  writeList(reply, list);
}

type Handler = (c: CommandContext, facts: GroupFacts) => void;

/** A handler for the group that argument 2 names. */
function named(run: (reply: ReplyWriter, facts: GroupFacts, group: GroupOfSlots) => void): Handler {
  return (c, facts) => {
    const group = findGroup(c, facts);
    if (group === undefined) c.reply.error(NO_SUCH_MASTER);
    else run(c.reply, facts, group);
  };
}

const master = named((reply, facts, group) => {
  const found = masterOf(group);
  if (found === undefined) reply.error(NO_SUCH_MASTER);
  else writeFields(reply, masterFields(facts, group, found));
});
const replicas = named((reply, _, group) =>
  writeList(reply, replicasOf(group).map((replica) => replicaFields(group, replica)))
);
const sentinels = named((reply, facts, group) =>
  writeList(
    reply,
    sentinelsOf(facts, group).map((each) => ({
      ...instanceFields(each, "sentinel"),
      name: each.node,
    })),
  )
);

function subcommand(name: string, isNamed: boolean, since: string, summary: string, run: Handler) {
  return defineCommand({
    name: `sentinel|${name}`,
    ...isNamed ? { syntax: "master-name" } : {},
    arity: isNamed ? 3 : 2,
    flags: ["admin", "noscript", "loading", "stale"],
    group: "cluster",
    since,
    complexity: "O(N)",
    summary,
    run: (c) => {
      const facts = c.services.cluster?.facts ?? null;
      if (facts === null) c.reply.error(c.services.cluster === null ? CLUSTER_DISABLED : LOADING);
      else run(c, facts);
    },
  });
}

export const SENTINEL_COMMANDS: readonly Command[] = [
  defineContainer({
    name: "sentinel",
    arity: -2,
    group: "cluster",
    since: "2.8.4",
    summary: "Discover a shard group's primary and replicas, as from Redis Sentinel",
  }, [
    subcommand(
      "get-master-addr-by-name",
      true,
      "2.8.4",
      "Return a primary's address",
      masterAddress,
    ),
    subcommand("master", true, "2.8.4", "Return the state of a primary", master),
    subcommand("masters", false, "2.8.4", "Return the state of all primaries", masters),
    subcommand("myid", false, "6.2.0", "Return the ID of this node", ({ reply }, { members }) => {
      reply.bulkText(members[0].node);
    }),
    subcommand("replicas", true, "5.0.0", "Return the replicas of a primary", replicas),
    subcommand("sentinels", true, "2.8.4", "Return the other nodes of a shard group", sentinels),
    subcommand("slaves", true, "2.8.0", "Return the replicas of a primary", replicas),
  ]),
];
