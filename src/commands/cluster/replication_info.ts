// The Replication section of INFO on a cluster node. Offsets are sequences of the replication log.
import {
  type GroupFacts,
  hostAndPort,
  isLeading,
  STARTING_FACTS,
} from "../../process/shared_cluster_state.ts";
import type { InfoLine } from "../../telemetry/info_lines.ts";
import { type Client, clientView } from "./client_view.ts";
import { shardIdOf } from "./topology_replies.ts";

export function nodeReplicationLines(client: Client): InfoLine[] {
  const { slots, formatLevel } = client.services.cluster!;
  const facts = clientView(client) ?? STARTING_FACTS;
  const { name, epoch, members: [own, ...others], skipped, loads, problem } = facts;
  return [
    ...own!.role === "primary" ? primaryLines(facts) : replicaLines(facts),
    ["master_failover_state", own!.isSwitching === true ? "failover-in-progress" : "no-failover"],
    ["master_replid", shardIdOf(slots.ownGroup)],
    ["master_replid2", shardIdOf(0)],
    ["master_repl_offset", Math.max(others.find(isLeading)?.sequence ?? 0, own!.sequence)],
    ["second_repl_offset", -1],
    ["repl_backlog_active", 0],
    ["repl_backlog_size", 0],
    ["repl_backlog_first_byte_offset", 0],
    ["repl_backlog_histlen", 0],
    ["cluster_name", name],
    ["cluster_node", own!.node],
    ["cluster_epoch", epoch],
    ["cluster_records_skipped", skipped],
    ["cluster_loads", loads],
    ["cluster_format_level", formatLevel],
    ["cluster_stray_keys", slots.strayKeyCount],
    ["cluster_problem", problem ?? "none"],
    ...durabilityLines(facts),
  ];
}

function durabilityLines({ durability }: GroupFacts): InfoLine[] {
  if (durability === undefined) return [["cluster_durability", "unknown"]];
  const { natsVersion, copies, risks } = durability;
  return [
    ["cluster_nats_version", natsVersion],
    ["cluster_log_copies", copies],
    [
      "cluster_durability",
      risks.length === 0 ? "ok if NATS has sync_interval always" : `at risk: ${risks.join("; ")}`,
    ],
  ];
}

function primaryLines({ members: [own, ...others] }: GroupFacts): InfoLine[] {
  const replicas = others.filter(({ role, health }) => role !== "primary" && health !== "dead");
  return [
    ["role", "master"],
    ["connected_slaves", replicas.length],
    ...replicas.map(({ address, role, sequence }, i): InfoLine => {
      const [host, port] = hostAndPort(address), state = role === "loading" ? "sync" : "online";
      const lag = Math.max(0, own!.sequence - sequence);
      return [`slave${i}`, `ip=${host},port=${port},state=${state},offset=${sequence},lag=${lag}`];
    }),
  ];
}

function replicaLines({ members: [own, ...others] }: GroupFacts): InfoLine[] {
  const primary = others.find(isLeading), [host, port] = hostAndPort(primary?.address ?? ":0");
  return [
    ["role", "slave"],
    ["master_host", host],
    ["master_port", port],
    ["master_link_status", primary === undefined ? "down" : "up"],
    ["master_last_io_seconds_ago", primary === undefined ? -1 : 0],
    ["master_sync_in_progress", own!.role === "loading" ? 1 : 0],
    ["slave_read_repl_offset", own!.sequence],
    ["slave_repl_offset", own!.sequence],
    ["slave_priority", 100],
    ["slave_read_only", 1],
    ["replica_announced", 1],
    ["connected_slaves", 0],
  ];
}
