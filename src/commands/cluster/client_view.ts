// The cluster's topology as one client must see it: with the addresses of the kind of port, plain
// or TLS, to which that client has connected.
import type { Config } from "../../config/config.ts";
import type { GroupFacts, MemberFacts } from "../../process/shared_cluster_state.ts";
import { CLUSTER_DISABLED, LOADING, NOT_IN_MULTI } from "../../protocol/error_replies.ts";
import type { Session } from "../../session.ts";
import type { CommandContext } from "../context/context.ts";

/** "other" is HTTP or a Unix socket. Such clients get each node's main address. */
export type PortKind = "plain" | "tls" | "other";
export type Ports = Pick<Config, "port" | "tlsPort">;
export type Client = Pick<CommandContext, "session" | "services">;
export type NodeHandler = (c: CommandContext, facts: GroupFacts) => void;

const views = {
  plain: new WeakMap<GroupFacts, GroupFacts>(),
  tls: new WeakMap<GroupFacts, GroupFacts>(),
};

export function portKindOf({ localAddress }: Session, { port, tlsPort }: Ports): PortKind {
  if (localAddress.endsWith(`:${tlsPort}`)) return "tls";
  return localAddress.endsWith(`:${port}`) ? "plain" : "other";
}

/**
 * Returns the facts for this kind of client, without the nodes that have no port for it. The result
 * is the same object for as long as `facts` is.
 */
export function viewOf(facts: GroupFacts, kind: PortKind): GroupFacts {
  if (kind === "other") return facts;
  let view = views[kind].get(facts);
  if (view !== undefined) return view;
  const reachable = (members: readonly MemberFacts[]) =>
    members.flatMap((member) => {
      const address = member.ports[kind];
      return address === undefined ? [] : [{ ...member, address }];
    });
  const groups = facts.groups.map((group) => ({
    ...group,
    members: reachable(group.members),
    lastPrimary: group.lastPrimary && reachable([group.lastPrimary]).at(0),
  }));
  view = { ...facts, groups, members: reachable(facts.members) };
  views[kind].set(facts, view);
  return view;
}

/** Returns the facts for the command's client. Null on a standalone server, or while starting. */
export function clientView({ session, services }: Client): GroupFacts | null {
  const facts = services.cluster?.facts ?? null;
  return facts && viewOf(facts, portKindOf(session, services.config));
}

/** Wraps a handler so that it replies with an error unless the server is a running cluster node. */
export function inCluster(run: NodeHandler): (c: CommandContext) => void {
  return (c) => {
    const facts = clientView(c);
    if (facts === null) c.reply.error(c.services.cluster === null ? CLUSTER_DISABLED : LOADING);
    else run(c, facts);
  };
}

/**
 * Like `inCluster()`, but also rejects the command in a transaction or script, which cannot wait
 * for a deferred reply.
 */
export function outsideTransaction(run: NodeHandler): (c: CommandContext) => void {
  return inCluster((c, facts) => c.isInTransaction ? c.reply.error(NOT_IN_MULTI) : run(c, facts));
}
