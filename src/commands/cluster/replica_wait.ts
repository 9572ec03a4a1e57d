// WAIT on a cluster node.
import { type ClusterBoard, NODE_PRIMARY } from "../../process/cluster_board.ts";
import type { CommandContext, Finish } from "../context/context.ts";

const ON_REPLICA =
  "ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured to be writable (which is not the default) writes to replicas are just local and are not propagated.";
/** How often a waiting command checks that its client is still connected. */
const POLL_MS = 1000;

/** Waits until `wanted` replicas have applied all earlier writes. The timeout may be Infinity. */
export function waitForReplicas(
  c: CommandContext,
  board: ClusterBoard,
  wanted: number,
  timeoutMs: number,
): void {
  if (board.role !== NODE_PRIMARY) return c.reply.error(ON_REPLICA);
  const { session, services: { sessions } } = c, ring = board.ring!, { tail } = ring;
  const endMs = performance.now() + timeoutMs;
  if (board.replicasAt(tail) >= wanted || c.isInTransaction) {
    return c.reply.integer(board.replicasAt(tail));
  }
  board.wantEverywhere();
  if (!ring.isSynced(tail)) board.noteWaitingReply();
  ring.wake();
  c.park((async (): Promise<Finish> => {
    for (;;) {
      const { progress } = board,
        count = board.replicasAt(tail),
        leftMs = endMs - performance.now();
      const isOver = leftMs <= 0 || board.role !== NODE_PRIMARY ||
        timeoutMs === Infinity && !sessions.has(session.id);
      if (count >= wanted || isOver) return (reply) => reply.integer(count);
      await board.progressed(progress, Math.min(leftMs, POLL_MS));
    }
  })());
}
