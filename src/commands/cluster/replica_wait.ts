// WAIT on a cluster node.
import { NODE_PRIMARY, type SharedClusterState } from "../../process/shared_cluster_state.ts";
import type { CommandContext } from "../context/context.ts";
import { SYNC, Wait } from "../context/wait.ts";

const ON_REPLICA =
  "ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured to be writable (which is not the default) writes to replicas are just local and are not propagated.";
/** Bounds how long the thread listens for progress after the wait has been cancelled. */
const LISTEN_MS_MAX = 1000;

/** Waits until `wanted` replicas have applied all earlier writes. The timeout may be Infinity. */
export function waitForReplicas(
  c: CommandContext,
  clusterState: SharedClusterState,
  wanted: number,
  timeoutMs: number,
): void {
  const { session, services: { shardGroups } } = c;
  if (shardGroups?.hasForwardedWrites(session)) {
    // A transaction cannot ask the other groups, so no replica is known to have the writes.
    if (c.isInTransaction) c.reply.integer(0);
    else c.wait = shardGroups.waitForReplicas(session, wanted, timeoutMs);
    return;
  }
  if (clusterState.role !== NODE_PRIMARY) return c.reply.error(ON_REPLICA);
  const ring = clusterState.ring!, { tail } = ring;
  if (clusterState.replicasAt(tail) >= wanted || c.isInTransaction) {
    return c.reply.integer(clusterState.replicasAt(tail));
  }
  clusterState.requestReplicaProgress();
  if (!ring.isSynced(tail)) clusterState.noteWaitingReply();
  ring.wake();
  const wait = c.wait = Wait.forReply(SYNC);
  wait.onTimeout = (reply) => reply.integer(clusterState.replicasAt(tail));
  wait.limit(timeoutMs);
  queueMicrotask(async () => {
    while (!wait.isOver) {
      const { progress } = clusterState, count = clusterState.replicasAt(tail);
      if (count >= wanted || clusterState.role !== NODE_PRIMARY) {
        wait.end((reply) => reply.integer(count));
      } else await clusterState.progressed(progress, LISTEN_MS_MAX);
    }
  });
}
