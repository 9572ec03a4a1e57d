// WAIT on a cluster node.
import { type ClusterBoard, NODE_PRIMARY } from "../../process/cluster_board.ts";
import type { CommandContext } from "../context/context.ts";
import { SYNC, Wait } from "../context/wait.ts";

const ON_REPLICA =
  "ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured to be writable (which is not the default) writes to replicas are just local and are not propagated.";
/** Bounds how long the thread listens for progress after the wait has been cancelled. */
const LISTEN_MS_MAX = 1000;

/** Waits until `wanted` replicas have applied all earlier writes. The timeout may be Infinity. */
export function waitForReplicas(
  c: CommandContext,
  board: ClusterBoard,
  wanted: number,
  timeoutMs: number,
): void {
  if (board.role !== NODE_PRIMARY) return c.reply.error(ON_REPLICA);
  const ring = board.ring!, { tail } = ring;
  if (board.replicasAt(tail) >= wanted || c.isInTransaction) {
    return c.reply.integer(board.replicasAt(tail));
  }
  board.wantEverywhere();
  if (!ring.isSynced(tail)) board.noteWaitingReply();
  ring.wake();
  const wait = c.wait = Wait.forReply(SYNC);
  wait.onTimeout = (reply) => reply.integer(board.replicasAt(tail));
  wait.limit(timeoutMs);
  queueMicrotask(async () => {
    while (!wait.isOver) {
      const { progress } = board, count = board.replicasAt(tail);
      if (count >= wanted || board.role !== NODE_PRIMARY) wait.end((reply) => reply.integer(count));
      else await board.progressed(progress, LISTEN_MS_MAX);
    }
  });
}
