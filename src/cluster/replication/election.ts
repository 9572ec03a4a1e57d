// Computes when a replica may claim to be primary.
//
// Safety does not depend on this: only one of several claims commits. The timing keeps successive
// leases apart, lets the most advanced replica go first, and delays a claim that would lose data
// which another node still holds.
import { CLAIM_MS, CLAIM_RANK_MS, STUCK_MS } from "../../limits.ts";
import type { CommittedRecord } from "./batch.ts";
import { compareProgress } from "./log_history.ts";
import type { Membership, Peer } from "./membership.ts";

export interface ElectionView {
  readonly node: string;
  /** This node's last committed record, even if the log has lost it. */
  readonly last: CommittedRecord;
  /** The log's last sequence when this node last checked. */
  readonly logEnd: number;
  /**
   * When the node last received a record, and when it caught up after a start or an interruption.
   */
  readonly recordAtMs: number;
  readonly endReachedAtMs: number;
  readonly hasResigned: boolean;
}

/** The earliest time for a claim; Infinity if the node must wait for another. */
export function claimAtMs(view: ElectionView, members: Membership, nowMs: number): number {
  const { last, logEnd, recordAtMs, endReachedAtMs, hasResigned } = view;
  const peers = members.alive(nowMs).filter(({ role }) => role !== "loading");
  // The log has lost its tail and the peer holds more of it, so the peer renews the log.
  if (peers.some((peer) => peer.last.sequence > logEnd && compareProgress(peer.last, last) > 0)) {
    return Infinity;
  }
  const further = peers.filter((peer) => peer.role === "replica" && isBefore(peer, view)).length;
  const hasLivePrimary = members.primary(last.epoch, nowMs) !== null;
  const waitMs = hasResigned ? 0 : hasLivePrimary ? STUCK_MS : CLAIM_MS;
  return Math.max(recordAtMs, endReachedAtMs) + waitMs + further * CLAIM_RANK_MS;
}

/** Ties go to the lower node ID. */
function isBefore(peer: Peer, { node, last }: ElectionView): boolean {
  const ahead = compareProgress(peer.last, last);
  return ahead > 0 || ahead === 0 && peer.node < node;
}
