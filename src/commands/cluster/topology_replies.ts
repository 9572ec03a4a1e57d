// The replies of CLUSTER SLOTS, SHARDS, NODES, INFO and GROUPS, from which cluster clients learn the topology.
import { rangesText, slotCount, SLOTS } from "../../bytes/slots.ts";
import {
  type GroupFacts,
  type GroupOfSlots,
  hostAndPort,
  isLeading,
  type MemberFacts,
} from "../../process/cluster_board.ts";
import type { CommandContext } from "../context/context.ts";

export function replySlots({ reply }: CommandContext, { groups }: GroupFacts): void {
  const served = groups.map((group) => ({ group, members: shown(group) }))
    .filter(({ members }) => members.length > 0);
  reply.array(served.reduce((count, { group }) => count + group.slots.length, 0));
  for (const { group: { slots }, members } of served) {
    for (const [first, last] of slots) {
      reply.array(2 + members.length);
      reply.integer(first);
      reply.integer(last);
      for (const { address, node } of members) {
        const [host, port] = hostAndPort(address);
        reply.array(4);
        reply.bulkText(host);
        reply.integer(Number(port));
        reply.bulkText(node);
        reply.array(0);
      }
    }
  }
}

export function replyShards({ reply }: CommandContext, { groups }: GroupFacts): void {
  reply.array(groups.length);
  for (const { slots, members } of groups) {
    reply.map(2);
    reply.bulkText("slots");
    reply.array(slots.length * 2);
    for (const slot of slots.flat()) reply.integer(slot);
    reply.bulkText("nodes");
    reply.array(members.length);
    for (const member of members) writeNode(reply, member);
  }
}

export function replyNodes({ reply }: CommandContext, facts: GroupFacts): void {
  reply.verbatim(nodesText(facts));
}

export function replyInfo({ reply }: CommandContext, { groups, epoch }: GroupFacts): void {
  const count = (some: readonly GroupOfSlots[]) =>
    some.reduce((sum, { slots }) => sum + slotCount(slots), 0);
  const assigned = count(groups), served = count(groups.filter(isLed));
  reply.verbatim(
    [
      ["cluster_state", served === SLOTS ? "ok" : "fail"],
      ["cluster_slots_assigned", assigned],
      ["cluster_slots_ok", served],
      ["cluster_slots_pfail", 0],
      ["cluster_slots_fail", assigned - served],
      ["cluster_known_nodes", groups.reduce((sum, { members }) => sum + members.length, 0)],
      ["cluster_size", groups.filter(({ slots }) => slots.length > 0).length],
      ["cluster_current_epoch", epoch],
      ["cluster_my_epoch", epoch],
    ].map(([name, value]) => `${name}:${value}\r\n`).join(""),
  );
}

export function replyGroups({ reply }: CommandContext, { groups }: GroupFacts): void {
  reply.array(groups.length);
  for (const { number, slots, members } of groups) {
    reply.map(3);
    reply.bulkText("group");
    reply.integer(number);
    reply.bulkText("slots");
    reply.bulkText(rangesText(slots));
    reply.bulkText("nodes");
    reply.array(members.length);
    for (const member of members) writeNode(reply, member);
  }
}

function isLed({ members }: GroupOfSlots): boolean {
  return members.some(isLeading);
}

/** The primary, then the live replicas. Empty if the group has no primary. */
function shown({ members }: GroupOfSlots): readonly MemberFacts[] {
  const primary = members.find(isLeading);
  if (primary === undefined) return [];
  return [
    primary,
    ...members.filter(({ role, health }) => role === "replica" && health === "alive"),
  ];
}

function writeNode(
  reply: CommandContext["reply"],
  { node, address, role, sequence, health }: MemberFacts,
): void {
  const [host, port] = hostAndPort(address);
  const state = health !== "alive" ? "fail" : role === "loading" ? "loading" : "online";
  reply.map(7);
  for (const [name, text] of [["id", node], ["endpoint", host], ["ip", host]] as const) {
    reply.bulkText(name);
    reply.bulkText(text);
  }
  reply.bulkText("port");
  reply.integer(Number(port));
  reply.bulkText("role");
  reply.bulkText(role === "primary" ? "master" : "replica");
  reply.bulkText("replication-offset");
  reply.integer(sequence);
  reply.bulkText("health");
  reply.bulkText(state);
}

function nodesText({ epoch, groups, members: [own] }: GroupFacts): string {
  return groups.flatMap(({ slots, members }) => {
    const primary = members.find(isLeading);
    return members.map((member) => {
      const { node, address, role, health } = member, isPrimary = member === primary;
      const flags = [
        ...node === own!.node ? ["myself"] : [],
        role === "primary" ? "master" : "slave",
        ...health === "dead" ? ["fail"] : health === "suspect" ? ["fail?"] : [],
      ];
      // There is no cluster bus port, because nodes communicate through NATS.
      const place = `${address}@0`, above = isPrimary ? "-" : primary?.node ?? "-";
      const link = health === "dead" ? "disconnected" : "connected";
      const has = isPrimary && slots.length > 0 ? ` ${rangesText(slots)}` : "";
      return `${node} ${place} ${flags.join(",")} ${above} 0 0 ${epoch} ${link}${has}\n`;
    });
  }).join("");
}
