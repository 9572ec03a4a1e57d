// Publishes Redis Sentinel's events to a worker's subscribers: `+switch-master` after a failover,
// `+slave` for the former primary, and `+sdown` and `-sdown` when a primary stops or resumes serving.
import {
  type PortKind,
  portKindOf,
  type Ports,
  viewOf,
} from "../../commands/cluster/client_view.ts";
import { masterNamesOf } from "../../commands/cluster/sentinel_commands.ts";
import type { Messages } from "../../pubsub/messages.ts";
import {
  type GroupFacts,
  hostAndPort,
  isLeading,
  type SharedClusterState,
} from "../../process/shared_cluster_state.ts";

const encoder = new TextEncoder();
const PORT_KINDS: readonly PortKind[] = ["plain", "tls", "other"];

/** The last known primary of a group. */
interface Primary {
  readonly address: string;
  readonly isUp: boolean;
}

export class SentinelEvents {
  readonly #cluster: Pick<SharedClusterState, "facts">;
  readonly #ports: Ports;
  readonly #messages: Pick<Messages, "deliverTo">;
  /**
   * The primaries by port kind and group, because plain and TLS clients get different addresses.
   */
  readonly #primaries = new Map<string, Primary>();
  #seen: GroupFacts | null = null;

  constructor(
    cluster: Pick<SharedClusterState, "facts">,
    ports: Ports,
    messages: Pick<Messages, "deliverTo">,
  ) {
    this.#cluster = cluster;
    this.#ports = ports;
    this.#messages = messages;
  }

  /** Call periodically, between commands. */
  poll(): void {
    const { facts } = this.#cluster;
    if (facts === null || facts === this.#seen) return;
    this.#seen = facts;
    for (const kind of PORT_KINDS) this.#publishChanges(viewOf(facts, kind), kind);
  }

  #publishChanges(facts: GroupFacts, kind: PortKind): void {
    for (const group of facts.groups) {
      const key = `${kind} ${group.number}`, before = this.#primaries.get(key);
      const leading = group.members.find(isLeading), address = leading?.address ?? before?.address;
      if (address === undefined) continue;
      const now = { address, isUp: leading !== undefined };
      this.#primaries.set(key, now);
      if (before === undefined) continue;
      const events = masterNamesOf(facts, group).flatMap((name) => eventsOf(name, before, now));
      for (const [channel, text] of events) {
        this.#messages.deliverTo(
          (session) => portKindOf(session, this.#ports) === kind,
          encoder.encode(channel),
          encoder.encode(text),
        );
      }
    }
  }
}

function eventsOf(name: string, before: Primary, now: Primary): [channel: string, text: string][] {
  const from = hostAndPort(before.address).join(" "), to = hostAndPort(now.address).join(" ");
  if (from === to) {
    return before.isUp === now.isUp
      ? []
      : [[now.isUp ? "-sdown" : "+sdown", `master ${name} ${to}`]];
  }
  return [
    ["+switch-master", `${name} ${from} ${to}`],
    // node-redis looks for the primary after `+slave`, but not after `+switch-master`.
    ["+slave", `slave ${before.address} ${from} @ ${name} ${to}`],
  ];
}
