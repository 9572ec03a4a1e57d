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

/** ROLE */
function role(c: CommandContext): void {
  const { cluster } = c.services;
  if (cluster !== null) return groupRole(c, clientView(c) ?? STARTING_FACTS);
  c.reply.array(3);
  c.reply.bulkText("master");
  c.reply.integer(0);
  c.reply.array(0);
}

/**
 * Replies as a Redis primary or replica does. Offsets are sequence numbers of the replication log.
 */
function groupRole({ reply }: CommandContext, { members }: GroupFacts): void {
  const [own, ...others] = members, primary = others.find(isLeading);
  if (own!.role === "primary") {
    const replicas = others.filter(({ role, health }) => role === "replica" && health === "alive");
    reply.array(3);
    reply.bulkText("master");
    reply.integer(own!.sequence);
    reply.array(replicas.length);
    for (const { address, sequence } of replicas) {
      reply.array(3);
      for (const text of [...hostAndPort(address), String(sequence)]) reply.bulkText(text);
    }
    return;
  }
  const [host, port] = hostAndPort(primary?.address ?? ":0");
  reply.array(5);
  reply.bulkText("slave");
  reply.bulkText(host);
  reply.integer(Number(port));
  reply.bulkText(
    primary === undefined ? "connect" : own!.role === "loading" ? "sync" : "connected",
  );
  reply.integer(own!.sequence);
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
