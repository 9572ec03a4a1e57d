// ROLE, by which clients find the primary.
import {
  type GroupFacts,
  hostAndPort,
  isLeading,
  STARTING_FACTS,
} from "../../process/shared_cluster_state.ts";
import { clientView } from "../cluster/client_view.ts";
import type { CommandContext } from "../context/context.ts";
import { defineCommands } from "../define_command.ts";
import { writeValue } from "../context/reply_value.ts";

/** ROLE */
function role(c: CommandContext): void {
  const { cluster } = c.services;
  if (cluster !== null) return groupRole(c, clientView(c) ?? STARTING_FACTS);
  writeValue(c.reply, ["master", 0, []]);
}

/**
 * Replies as a Redis primary or replica does. Offsets are sequence numbers of the replication log.
 */
function groupRole({ reply }: CommandContext, { members }: GroupFacts): void {
  const [own, ...others] = members, primary = others.find(isLeading);
  if (own!.role === "primary") {
    const replicas = others.filter(({ role, health }) => role === "replica" && health === "alive");
    const rows = replicas.map((each) => [...hostAndPort(each.address), String(each.sequence)]);
    return writeValue(reply, ["master", own!.sequence, rows]);
  }
  const [host, port] = hostAndPort(primary?.address ?? ":0");
  const state = primary === undefined ? "connect" : own!.role === "loading" ? "sync" : "connected";
  writeValue(reply, ["slave", host, Number(port), state, own!.sequence]);
}

export const ROLE_COMMANDS = defineCommands("server", [
  {
    name: "role",
    flags: ["noscript", "loading", "stale", "fast"],
    categories: ["admin", "dangerous"],
    since: "2.8.12",
    complexity: "O(1)",
    summary: "Return the server's replication role",
    run: role,
  },
]);
