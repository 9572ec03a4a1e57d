// The commands of Redis Sentinel. Every node answers them, with each shard group as a master.
import {
  type GroupFacts,
  type GroupOfSlots,
  hostAndPort,
  isLeading,
  type MemberFacts,
} from "../../process/shared_cluster_state.ts";
import { CLAIM_MS } from "../../limits.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { CommandContext } from "../context/context.ts";
import { type CommandRow, defineCommands } from "../define_command.ts";
import { inCluster, type NodeHandler, outsideTransaction } from "./client_view.ts";
import { sentinelFailover } from "./failover_commands.ts";

const NO_SUCH_MASTER = "ERR No such master with that name";

type Fields = Readonly<Record<string, string | number>>;

/**
 * Returns a group's master names: the cluster's name if no other group has slots, and
 * `<name>-<group>`.
 */
export function masterNamesOf({ name, groups }: GroupFacts, group: GroupOfSlots): string[] {
  const isOnly = group.slots.length > 0 &&
    groups.every((each) => each === group || !each.slots.length);
  return [...isOnly ? [name] : [], `${name}-${group.number}`];
}

function findGroup(c: CommandContext, facts: GroupFacts): GroupOfSlots | undefined {
  return facts.groups.find((group) => masterNamesOf(facts, group).includes(c.argText(2)));
}

/**
 * Returns the primary, or the failed primary until it is replaced. A node that is cut off would not
 * learn of a replacement, so it names no failed primary, which makes clients ask another node.
 */
function masterOf(
  { members: [own] }: GroupFacts,
  { members, lastPrimary }: GroupOfSlots,
): MemberFacts | undefined {
  return members.find(isLeading) ?? (own.health === "alive" ? lastPrimary : undefined);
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

function masterFields(
  facts: GroupFacts,
  group: GroupOfSlots,
  master: MemberFacts,
  name: string,
): Fields {
  return {
    ...instanceFields(master, "master"),
    name,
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
  // After a nil ioredis keeps searching, and `+switch-master` during a search closes it for good.
  const group = findGroup(c, facts), master = group && masterOf(facts, group);
  if (master === undefined) return c.reply.nilArray();
  c.reply.array(2);
  for (const text of hostAndPort(master.address)) c.reply.bulkText(text);
}

/** SENTINEL MASTERS */
function masters({ reply }: CommandContext, facts: GroupFacts): void {
  const list = facts.groups.flatMap((group) => {
    const master = masterOf(facts, group);
    if (master === undefined) return [];
    return masterNamesOf(facts, group).map((name) => masterFields(facts, group, master, name));
  });
  writeList(reply, list);
}

/**
 * Wraps a handler so that it receives the group that argument 2 names, or replies with an error.
 */
function named(
  run: (c: CommandContext, facts: GroupFacts, group: GroupOfSlots) => void,
): NodeHandler {
  return (c, facts) => {
    const group = findGroup(c, facts);
    if (group === undefined) c.reply.error(NO_SUCH_MASTER);
    else run(c, facts, group);
  };
}

const master = named((c, facts, group) => {
  const found = masterOf(facts, group);
  if (found === undefined) c.reply.error(NO_SUCH_MASTER);
  else writeFields(c.reply, masterFields(facts, group, found, c.argText(2)));
});
const replicas = named(({ reply }, _, group) =>
  writeList(reply, replicasOf(group).map((replica) => replicaFields(group, replica)))
);
const sentinels = named(({ reply }, facts, group) =>
  writeList(
    reply,
    sentinelsOf(facts, group).map((each) => ({
      ...instanceFields(each, "sentinel"),
      name: each.node,
    })),
  )
);

function subcommand(
  name: string,
  isNamed: boolean,
  since: string,
  summary: string,
  run: NodeHandler,
): CommandRow {
  return {
    name: `sentinel|${name}`,
    ...isNamed ? { syntax: "master-name" } : {},
    flags: ["admin", "noscript", "loading", "stale"],
    since,
    complexity: "O(N)",
    summary,
    run: inCluster(run),
  };
}

export const SENTINEL_COMMANDS = defineCommands("cluster", [
  {
    name: "sentinel",
    since: "2.8.4",
    summary: "Discover a shard group's primary and replicas, as from Redis Sentinel",
    subcommands: [
      {
        name: "sentinel|failover",
        syntax: "master-name [COORDINATED]",
        flags: ["admin", "noscript", "loading", "stale"],
        complexity: "O(1)",
        summary: "Make a primary hand over to its most advanced replica, without losing writes",
        run: outsideTransaction(named((c, _, { number }) => sentinelFailover(c, number))),
      },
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
    ],
  },
]);
