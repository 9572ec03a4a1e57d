// Publishes `+switch-master` to this node's subscribers after a failover, as Redis Sentinel does.
import { masterNameOf } from "../../commands/cluster/sentinel_commands.ts";
import { CHANNEL, type Messages } from "../../messages/messages.ts";
import {
  hostAndPort,
  isLeading,
  type SharedClusterState,
} from "../../process/shared_cluster_state.ts";

const encoder = new TextEncoder();
const SWITCH_MASTER = encoder.encode("+switch-master");

export class SentinelEvents {
  readonly #cluster: Pick<SharedClusterState, "facts">;
  readonly #messages: Pick<Messages, "relay">;
  /** The address of each group's last known primary. */
  readonly #primaries = new Map<number, string>();

  constructor(cluster: Pick<SharedClusterState, "facts">, messages: Pick<Messages, "relay">) {
    this.#cluster = cluster;
    this.#messages = messages;
  }

  /** Call it periodically on one worker per node. */
  poll(): void {
    const { facts } = this.#cluster;
    for (const group of facts?.groups ?? []) {
      const before = this.#primaries.get(group.number),
        now = group.members.find(isLeading)?.address;
      if (now === undefined || now === before) continue;
      this.#primaries.set(group.number, now);
      if (before === undefined) continue;
      const words = [masterNameOf(facts!, group), ...hostAndPort(before), ...hostAndPort(now)];
      this.#messages.relay(CHANNEL, SWITCH_MASTER, encoder.encode(words.join(" ")));
    }
  }
}
