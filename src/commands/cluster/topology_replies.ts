// The replies of CLUSTER SLOTS, SHARDS, NODES and others, from which cluster clients learn the
// topology.
import { rangesText, slotCount, SLOTS } from "../../bytes/slots.ts";
import {
  type GroupFacts,
  type GroupOfSlots,
  hostAndPort,
  isLeading,
  type MemberFacts,
} from "../../process/shared_cluster_state.ts";
import type { CommandContext } from "../context/context.ts";
import { type ReplyMap, writeValue } from "../context/reply_value.ts";

/** As in Redis, an ID has 40 hexadecimal digits. */
const ID_DIGITS = 40;
/**
 * The reply of CLUSTER SLOTS by RESP version, for as long as the facts are current. It has hundreds
 * of ranges, and every client asks for it when it connects or is redirected.
 */
const ENCODED_SLOTS = {
  2: new WeakMap<GroupFacts, Uint8Array>(),
  3: new WeakMap<GroupFacts, Uint8Array>(),
};
const CLUSTER_DOWN = "CLUSTERDOWN The cluster is down";

/**
 * CLUSTER SLOTS. Replies with an error while the slot map is empty, or has holes that will soon be
 * filled. Clients then ask another node, whereas some would keep an incomplete map forever. The
 * slots of a group that has no live node are omitted after SETTLING_MS_MAX; see `heartbeats.ts`.
 */
export function replySlots({ reply }: CommandContext, facts: GroupFacts): void {
  const isServed = facts.groups.some((group) => group.slots.length > 0 && hasPrimary(group));
  const groups = facts.groups.filter((group) => hasPrimary(group) || isReplacingPrimary(group));
  const hasHoles = facts.isSettling === true && countSlots(groups) < SLOTS;
  if (hasHoles || !isServed) return reply.error(CLUSTER_DOWN);
  if (reply.createBuffered === undefined) return writeSlots(reply, groups);
  const version = reply.isResp3 ? 3 : 2, cache = ENCODED_SLOTS[version];
  let bytes = cache.get(facts);
  if (bytes === undefined) {
    const writer = reply.createBuffered();
    writer.useVersion(version);
    writeSlots(writer, groups);
    cache.set(facts, bytes = writer.out.takeBytes());
    writer.out.pool.release(writer.out.chunk);
  }
  reply.out.write(bytes, 0, bytes.length);
}

function writeSlots(reply: CommandContext["reply"], groups: readonly GroupOfSlots[]): void {
  const ranges = groups
    .flatMap((group) => group.slots.map((range) => ({ range, members: servingNodes(group) })))
    .sort((a, b) => a.range[0] - b.range[0]);
  reply.array(ranges.length);
  for (const { range: [first, last], members } of ranges) {
    reply.array(2 + members.length);
    reply.integer(first);
    reply.integer(last);
    for (const { address, node } of members) {
      const [host, port] = hostAndPort(address);
      writeValue(reply, [host, Number(port), node, {}]);
    }
  }
}

export function replyShards({ reply }: CommandContext, { groups }: GroupFacts): void {
  reply.array(groups.length);
  for (const { slots, members } of groups) {
    const primaryFirst = members.toSorted((a, b) => Number(isLeading(b)) - Number(isLeading(a)));
    writeValue(reply, { slots: slots.flat(), nodes: primaryFirst.map(nodeFields) });
  }
}

export function replyNodes({ reply }: CommandContext, facts: GroupFacts): void {
  const lines = facts.groups.flatMap((group) =>
    group.members.map((member) => `${nodeLine(facts, group, member)}\n`)
  );
  reply.verbatim(lines.join(""));
}

/** CLUSTER REPLICAS node-id */
export function replyReplicas(c: CommandContext, facts: GroupFacts): void {
  const found = findNode(c, facts);
  if (found === null) return;
  const { group, member } = found,
    replicas = group.members.filter(({ role }) => role !== "primary");
  if (member.role !== "primary") return c.reply.error("ERR The specified node is not a master");
  c.reply.array(replicas.length);
  for (const replica of replicas) c.reply.bulkText(nodeLine(facts, group, replica));
}

/** CLUSTER COUNT-FAILURE-REPORTS node-id. Always 0: nodes detect failures by heartbeats alone. */
export function replyFailureReports(c: CommandContext, facts: GroupFacts): void {
  if (findNode(c, facts) !== null) c.reply.integer(0);
}

export function replyInfo(c: CommandContext, { groups, epoch }: GroupFacts): void {
  const { reply, services } = c;
  const assigned = countSlots(groups);
  const served = countSlots(groups.filter(hasPrimary));
  const members = groups.flatMap(({ members }) => members);
  reply.verbatim(
    [
      ["cluster_state", served === SLOTS ? "ok" : "fail"],
      ["cluster_slots_assigned", assigned],
      ["cluster_slots_ok", served],
      ["cluster_slots_pfail", 0],
      ["cluster_slots_fail", assigned - served],
      ["cluster_known_nodes", members.length],
      ["cluster_size", groups.filter(({ slots }) => slots.length > 0).length],
      ["cluster_current_epoch", Math.max(...members.map((member) => member.epoch))],
      ["cluster_my_epoch", epoch],
      // There is no cluster bus.
      ["cluster_stats_messages_sent", 0],
      ["cluster_stats_messages_received", 0],
      ["total_cluster_links_buffer_limit_exceeded", 0],
      ["cluster_consistency", services.config.consistency],
    ].map(([name, value]) => `${name}:${value}\r\n`).join(""),
  );
}

export function replyGroups({ reply }: CommandContext, { groups }: GroupFacts): void {
  reply.array(groups.length);
  for (const { number, slots, members } of groups) {
    writeValue(reply, { group: number, slots: rangesText(slots), nodes: members.map(nodeFields) });
  }
}

/** The ID of a shard group, for CLUSTER MYSHARDID and as its replication ID. */
export function shardIdOf(group: number): string {
  return group.toString(16).padStart(ID_DIGITS, "0");
}

/** Finds the node that argument 2 names, or replies with an error. */
function findNode(
  c: CommandContext,
  { groups }: GroupFacts,
): { group: GroupOfSlots; member: MemberFacts } | null {
  const id = c.argText(2);
  for (const group of groups) {
    const member = group.members.find(({ node }) => node === id);
    if (member !== undefined) return { group, member };
  }
  return c.fail(`ERR Unknown node ${id.slice(0, ID_DIGITS)}`, null);
}

function hasPrimary({ members }: GroupOfSlots): boolean {
  return members.some(isLeading);
}

/**
 * Whether the primary has fallen silent, and a live node is about to take over. As in Redis, the
 * slot map names the silent node until then, so that clients can still reach the other groups.
 */
function isReplacingPrimary({ members, lastPrimary }: GroupOfSlots): boolean {
  const live = members.filter(({ health }) => health === "alive");
  return lastPrimary !== undefined && live.length > 0 &&
    live.every(({ address }) => address !== lastPrimary.address);
}

function countSlots(groups: readonly GroupOfSlots[]): number {
  return slotCount(groups.flatMap(({ slots }) => slots));
}

/** The primary, then the live replicas. */
function servingNodes({ members, lastPrimary }: GroupOfSlots): readonly MemberFacts[] {
  const replicas = members.filter(({ role, health }) => role === "replica" && health === "alive");
  return [members.find(isLeading) ?? lastPrimary!, ...replicas];
}

function nodeFields({ node, address, role, sequence, health }: MemberFacts): ReplyMap {
  const [host, port] = hostAndPort(address);
  return {
    id: node,
    port: Number(port),
    ip: host,
    endpoint: host,
    role: role === "primary" ? "master" : "replica",
    "replication-offset": sequence,
    health: health !== "alive" ? "fail" : role === "loading" ? "loading" : "online",
  };
}

function nodeLine(
  facts: GroupFacts,
  { slots, members }: GroupOfSlots,
  member: MemberFacts,
): string {
  const { node, address, role, health, epoch } = member;
  // A failed primary keeps its slots until another node takes over.
  const primary = members.find(isLeading) ??
    members.filter(({ role }) => role === "primary").sort((a, b) => b.epoch - a.epoch).at(0);
  const flags = [
    ...node === facts.members[0]!.node ? ["myself"] : [],
    role === "primary" ? "master" : "slave",
    ...health === "dead" ? ["fail"] : health === "suspect" ? ["fail?"] : [],
  ];
  const primaryId = role === "primary" ? "-" : primary?.node ?? "-";
  const link = health === "dead" ? "disconnected" : "connected";
  const owned = member === primary && slots.length > 0 ? ` ${rangesText(slots)}` : "";
  // There is no cluster bus port, because nodes communicate through NATS.
  return `${node} ${address}@0 ${flags.join(",")} ${primaryId} 0 0 ${epoch} ${link}${owned}`;
}
