// CLUSTER and its subcommands, READONLY, READWRITE and ASKING.
import { slotOf } from "../../bytes/slots.ts";
import type { CommandContext } from "../context/context.ts";
import { type CommandRow, defineCommands, OWN_SINCE } from "../define_command.ts";
import { CLUSTER_DISABLED } from "../../protocol/error_replies.ts";
import { inCluster, outsideTransaction } from "./client_view.ts";
import { clusterFailover } from "./failover_commands.ts";
import { backup } from "./group_backup.ts";
import {
  cancelGive,
  give,
  recover,
  retire,
  setFormat,
  slotStates,
  tables,
} from "./operator_commands.ts";
import { countKeysInSlot, getKeysInSlot } from "./slot_keys.ts";
import { strayKeys } from "./stray_keys.ts";
import {
  replyFailureReports,
  replyGroups,
  replyInfo,
  replyNodes,
  replyReplicas,
  replyShards,
  replySlots,
  shardIdOf,
} from "./topology_replies.ts";

const UNSUPPORTED = "ERR not supported: failover is automatic, and `mayfly cluster` migrates slots";

function acknowledge(c: CommandContext): void {
  if (c.services.cluster === null) c.reply.error(CLUSTER_DISABLED);
  else c.reply.ok();
}

/** READONLY and READWRITE */
function acceptOldData(c: CommandContext, isAccepted: boolean): void {
  if (c.services.cluster !== null) c.session.acceptsOldData = isAccepted;
  acknowledge(c);
}

function subcommand(definition: CommandRow): CommandRow {
  return { ...definition, unlistedFlags: ["loading"] };
}

/** Defines a Redis Cluster subcommand that changes roles or slots, which mayfly manages itself. */
function unsupported(definition: Omit<CommandRow, "summary">): CommandRow {
  return subcommand({
    flags: ["admin", "stale", "no_async_loading"],
    summary: "Not supported: replies with an error",
    run: inCluster((c) => c.reply.error(UNSUPPORTED)),
    ...definition,
  });
}

const CLUSTER_SUBCOMMANDS: readonly CommandRow[] = [
  unsupported({
    name: "cluster|addslots",
    syntax: "slot:integer...",
    complexity: "O(N)",
  }),
  unsupported({
    name: "cluster|addslotsrange",
    syntax: "start-slot_end-slot(start-slot:integer end-slot:integer)...",
    since: "7.0.0",
    complexity: "O(N)",
  }),
  subcommand({
    name: "cluster|backup",
    syntax: "[id] [range(file offset:integer)]",
    flags: ["admin", "noscript", "stale", "slow"],
    since: OWN_SINCE,
    complexity: "O(N)",
    summary:
      "Start a backup of this primary and return its ID, or return a piece of its keys or files",
    run: outsideTransaction(backup),
  }),
  unsupported({
    name: "cluster|bumpepoch",
    complexity: "O(1)",
    tips: "nondeterministic_output",
  }),
  subcommand({
    name: "cluster|cancelgive",
    syntax: "[group:integer]",
    flags: ["admin", "noscript", "stale", "slow"],
    since: OWN_SINCE,
    complexity: "O(N)",
    summary: "Cancel this primary's slot migrations to one shard group, or to all",
    run: outsideTransaction(cancelGive),
  }),
  subcommand({
    name: "cluster|count-failure-reports",
    syntax: "node-id",
    flags: ["admin", "stale"],
    complexity: "O(N)",
    tips: "nondeterministic_output",
    summary: "Return 0: nodes do not report failures to each other",
    run: inCluster(replyFailureReports),
  }),
  subcommand({
    name: "cluster|countkeysinslot",
    syntax: "slot:integer",
    flags: ["stale", "slow"],
    complexity: "O(1)",
    summary: "Count the keys in a hash slot",
    run: outsideTransaction(countKeysInSlot),
  }),
  unsupported({
    name: "cluster|delslots",
    syntax: "slot:integer...",
    complexity: "O(N)",
  }),
  unsupported({
    name: "cluster|delslotsrange",
    syntax: "start-slot_end-slot(start-slot:integer end-slot:integer)...",
    since: "7.0.0",
    complexity: "O(N)",
  }),
  subcommand({
    name: "cluster|failover",
    syntax: "[options(FORCE | TAKEOVER)]",
    flags: ["admin", "stale", "no_async_loading"],
    complexity: "O(1)",
    summary: "Make this replica the primary of its shard group, without losing writes",
    run: outsideTransaction(clusterFailover),
  }),
  unsupported({
    name: "cluster|flushslots",
    complexity: "O(1)",
  }),
  unsupported({
    name: "cluster|forget",
    syntax: "node-id",
    complexity: "O(1)",
  }),
  subcommand({
    name: "cluster|getkeysinslot",
    syntax: "slot:integer count:integer",
    flags: ["stale", "slow"],
    complexity: "O(log(N))",
    tips: "nondeterministic_output",
    summary: "Return keys of a hash slot",
    run: outsideTransaction(getKeysInSlot),
  }),
  subcommand({
    name: "cluster|give",
    syntax: "group:integer slots...",
    flags: ["admin", "stale", "slow"],
    since: OWN_SINCE,
    complexity: "O(N)",
    summary: "Migrate slots from this primary's shard group to another",
    run: outsideTransaction(give),
  }),
  subcommand({
    name: "cluster|groups",
    flags: ["stale"],
    since: OWN_SINCE,
    complexity: "O(N)",
    tips: "nondeterministic_output",
    summary: "Return the shard groups: number, slots and nodes",
    run: inCluster(replyGroups),
  }),
  subcommand({
    name: "cluster|info",
    flags: ["stale"],
    complexity: "O(1)",
    tips: "nondeterministic_output",
    summary: "Return the state of the cluster",
    run: inCluster(replyInfo),
  }),
  subcommand({
    name: "cluster|keyslot",
    syntax: "key:string",
    flags: ["stale"],
    complexity: "O(N)",
    summary: "Return the hash slot of a key",
    run: inCluster((c) => c.reply.integer(slotOf(c.argBytes(2)))),
  }),
  subcommand({
    name: "cluster|links",
    flags: ["stale"],
    since: "7.0.0",
    complexity: "O(N)",
    tips: "nondeterministic_output",
    summary: "Return an empty list: nodes have no direct links",
    run: inCluster(({ reply }) => reply.array(0)),
  }),
  unsupported({
    name: "cluster|meet",
    syntax: "ip port:integer [cluster_bus_port:integer]@4.0.0",
    complexity: "O(1)",
  }),
  subcommand({
    name: "cluster|myid",
    flags: ["stale"],
    complexity: "O(1)",
    summary: "Return the ID of this node",
    run: inCluster(({ reply }, { members }) => reply.bulkText(members[0].node)),
  }),
  subcommand({
    name: "cluster|myshardid",
    flags: ["stale"],
    since: "7.2.0",
    complexity: "O(1)",
    tips: "nondeterministic_output",
    summary: "Return the ID of this node's shard group",
    run: inCluster(({ reply, services }) =>
      reply.bulkText(shardIdOf(services.cluster!.slots.ownGroup))
    ),
  }),
  subcommand({
    name: "cluster|nodes",
    flags: ["stale"],
    complexity: "O(N)",
    tips: "nondeterministic_output",
    summary: "Return the nodes of the cluster, one per line",
    run: inCluster(replyNodes),
  }),
  subcommand({
    name: "cluster|recover",
    flags: ["admin", "noscript", "stale", "slow"],
    since: OWN_SINCE,
    complexity: "O(N)",
    summary: "Rebuild the shard group's storage in JetStream from this node's data",
    run: outsideTransaction(recover),
  }),
  subcommand({
    name: "cluster|replicas",
    syntax: "node-id",
    flags: ["admin", "stale"],
    since: "5.0.0",
    complexity: "O(1)",
    tips: "nondeterministic_output",
    summary: "Return the replicas of a primary",
    run: inCluster(replyReplicas),
  }),
  unsupported({
    name: "cluster|replicate",
    syntax: "node-id",
    complexity: "O(1)",
  }),
  unsupported({
    name: "cluster|reset",
    syntax: "[hard_soft(HARD | SOFT)]",
    flags: ["admin", "noscript", "stale"],
    complexity: "O(N)",
  }),
  subcommand({
    name: "cluster|retire",
    syntax: "retired(YES | NO)",
    flags: ["admin", "noscript", "stale", "slow"],
    since: OWN_SINCE,
    complexity: "O(1)",
    summary: "Make this primary's shard group reject slots from other groups, or accept them again",
    run: outsideTransaction(retire),
  }),
  unsupported({
    name: "cluster|saveconfig",
    complexity: "O(1)",
  }),
  unsupported({
    name: "cluster|set-config-epoch",
    syntax: "config-epoch:integer",
    complexity: "O(1)",
  }),
  subcommand({
    name: "cluster|setformat",
    syntax: "level:integer",
    flags: ["admin", "noscript", "stale", "slow"],
    since: OWN_SINCE,
    complexity: "O(N) where N is the number of nodes.",
    summary: "Raise the format level of this primary's shard group",
    run: outsideTransaction(setFormat),
  }),
  unsupported({
    name: "cluster|setslot",
    syntax: "slot:integer subcommand(IMPORTING=node-id | MIGRATING=node-id | NODE=node-id | " +
      "STABLE)",
    complexity: "O(1)",
  }),
  subcommand({
    name: "cluster|shards",
    flags: ["stale"],
    since: "7.0.0",
    complexity: "O(N)",
    tips: "nondeterministic_output",
    summary: "Return the shard groups with their slots and nodes",
    run: inCluster(replyShards),
  }),
  subcommand({
    name: "cluster|slaves",
    syntax: "node-id",
    flags: ["admin", "stale"],
    deprecated: ["5.0.0", "CLUSTER REPLICAS"],
    complexity: "O(1)",
    tips: "nondeterministic_output",
    summary: "Return the replicas of a primary",
    run: inCluster(replyReplicas),
  }),
  subcommand({
    name: "cluster|slots",
    flags: ["stale"],
    deprecated: ["7.0.0", "CLUSTER SHARDS"],
    complexity: "O(N)",
    tips: "nondeterministic_output",
    summary: "Return the slot ranges and the nodes that serve them",
    run: inCluster(replySlots),
  }),
  subcommand({
    name: "cluster|slotstates",
    flags: ["noscript", "stale", "slow"],
    since: OWN_SINCE,
    complexity: "O(N)",
    tips: "nondeterministic_output",
    summary: "Return this primary's slots: owned, migrating, handing-over and importing",
    run: outsideTransaction(slotStates),
  }),
  subcommand({
    name: "cluster|straykeys",
    syntax: "action(COUNT | SLOTS | READ | DROP)",
    flags: ["admin", "noscript", "stale"],
    since: OWN_SINCE,
    complexity: "O(1)",
    summary: "Count, read or delete this node's keys in slots that its shard group does not own",
    run: inCluster(strayKeys),
  }),
  subcommand({
    name: "cluster|tables",
    flags: ["admin", "noscript", "stale", "slow"],
    since: OWN_SINCE,
    complexity: "O(N)",
    summary: "Return the name, database, version count and bytes of each table of this group",
    run: outsideTransaction(tables),
  }),
];

const ACKNOWLEDGED = {
  categories: ["connection"],
  complexity: "O(1)",
} as const;

export const CLUSTER_COMMANDS = defineCommands("cluster", [
  {
    name: "cluster",
    summary: "Inspect the cluster and migrate slots",
    subcommands: CLUSTER_SUBCOMMANDS,
  },
  {
    ...ACKNOWLEDGED,
    name: "readonly",
    flags: ["loading", "stale", "fast"],
    summary: "Let a replica serve reads even while it is cut off from the cluster",
    run: (c) => acceptOldData(c, true),
  },
  {
    ...ACKNOWLEDGED,
    name: "readwrite",
    flags: ["loading", "stale", "fast"],
    summary: "Undo READONLY",
    run: (c) => acceptOldData(c, false),
  },
  {
    ...ACKNOWLEDGED,
    name: "asking",
    summary: "Accepted by cluster nodes, which never reply with ASK",
    run: acknowledge,
    flags: ["fast"],
    unlistedFlags: ["loading"],
  },
]);
