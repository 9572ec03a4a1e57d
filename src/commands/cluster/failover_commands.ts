// CLUSTER FAILOVER and SENTINEL FAILOVER, which ask for a planned switch-over.
import type { ClusterResponse } from "../../process/cluster_requests.ts";
import { SYNTAX, wrongSubcommand } from "../../protocol/error_replies.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { askClusterThread } from "./operator_commands.ts";

/** CLUSTER FAILOVER [FORCE | TAKEOVER]. Both options mean the same, because the log decides. */
export function clusterFailover(c: CommandContext): void {
  if (c.argCount > 3) return c.reply.error(wrongSubcommand("CLUSTER", c.argText(1)));
  const isForced = c.argCount === 3;
  if (isForced && !c.argIs(2, "FORCE") && !c.argIs(2, "TAKEOVER")) return c.reply.error(SYNTAX);
  c.park(askClusterThread(c.services, { type: "promote", isForced }).then(toReply));
}

/** SENTINEL FAILOVER name [COORDINATED]. Every switch-over is coordinated. */
export function sentinelFailover(c: CommandContext, group: number): void {
  if (c.argCount > 4 || c.argCount === 4 && !c.argIs(3, "COORDINATED")) {
    return c.reply.error(SYNTAX);
  }
  const { services } = c, asked = askClusterThread(services, { type: "switch-over", group });
  c.park(asked.then(toReply));
  void asked.then(() => askClusterThread(services, { type: "switch-over-answered" }));
}

function toReply({ error, value }: ClusterResponse): Finish {
  const text = error === null ? value : `ERR ${error}`;
  return (reply) => typeof text === "string" ? reply.error(text) : reply.ok();
}
