// Publishes Redis Sentinel's events to a worker's subscribers: `+switch-master` after a failover,
// `+slave` for the former primary, and `+sdown` and `-sdown` when a primary stops or resumes serving.
//
// ioredis 5 closes for good if `+switch-master` arrives while it looks up the
// primary, so it gets that event late. A client that has reconnected by then has also replaced its
// subscriber connections. The new ones do not get the event, which would disconnect it again.
import { monotonicMs } from "../../clock.ts";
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
import type { Session } from "../../session.ts";
import { SWITCH_EVENT_DELAY_MS } from "../../limits.ts";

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
  /** Delayed events, oldest first. */
  readonly #delayed: { readonly dueAtMs: number; deliver(): void }[] = [];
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
  poll(nowMs: number = monotonicMs()): void {
    while (nowMs >= (this.#delayed.at(0)?.dueAtMs ?? Infinity)) this.#delayed.shift()!.deliver();
    const { facts } = this.#cluster;
    if (facts === null || facts === this.#seen) return;
    this.#seen = facts;
    for (const kind of PORT_KINDS) this.#publishChanges(viewOf(facts, kind), kind, nowMs);
  }

  #publishChanges(facts: GroupFacts, kind: PortKind, nowMs: number): void {
    for (const group of facts.groups) {
      const key = `${kind} ${group.number}`, before = this.#primaries.get(key);
      const leading = group.members.find(isLeading), address = leading?.address ?? before?.address;
      if (address === undefined) continue;
      const now = { address, isUp: leading !== undefined };
      this.#primaries.set(key, now);
      if (before === undefined) continue;
      const events = masterNamesOf(facts, group).flatMap((name) => eventsOf(name, before, now));
      for (const [channel, text] of events) this.#publish(channel, text, kind, nowMs);
    }
  }

  #publish(channel: string, text: string, kind: PortKind, nowMs: number): void {
    const deliverTo = (accepts: (session: Session) => boolean): void =>
      this.#messages.deliverTo(accepts, encoder.encode(channel), encoder.encode(text));
    const late = new Set<Session>();
    deliverTo((session) => {
      if (portKindOf(session, this.#ports) !== kind) return false;
      if (channel === "+switch-master" && mayBeIoredis(session)) late.add(session);
      return !late.has(session);
    });
    if (late.size === 0) return;
    const deliver = (): void => deliverTo((session) => late.has(session));
    this.#delayed.push({ dueAtMs: nowMs + SWITCH_EVENT_DELAY_MS, deliver });
  }
}

/** Includes clients without a library name, because older versions of ioredis send none. */
function mayBeIoredis({ libraryName }: Session): boolean {
  return libraryName === "" || /^io(redis|valkey)/.test(libraryName);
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
