// Computes when a replica may claim to be primary.
//
// Safety does not depend on this: only one of several claims commits. The timing keeps successive
// mandates apart, lets the most advanced replica go first, and delays a claim that would lose data
// which another node still holds.
//
// Heartbeats likewise affect only how fast a group recovers, and who goes first.
import { CLAIM_MS } from "../../limits.ts";
import type { CommittedRecord } from "./batch.ts";
import { compareProgress } from "./log_history.ts";
import type { Membership, Peer } from "./membership.ts";

/**
 * A node that starts with existing data (a seed) claims the primary role before the others. It
 * first waits this long to hear from nodes with newer data.
 */
const SEED_CLAIM_MS = 1000;
/**
 * A replica delays its claim to the primary role by this much for each replica that is ahead of it.
 */
export const CLAIM_RANK_MS = 1000;
/**
 * A live primary that cannot append is replaced after this long. JetStream's own elections take up
 * to 9 s.
 */
export const STUCK_MS = 15_000;

type Candidate = Pick<Peer, "last" | "lackedFileCount">;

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
  /** The node offers a standalone server's data or a backup to an empty log. */
  readonly hasSeed: boolean;
  /** The log holds an unrelated history, whose primary this node will replace. */
  readonly hasRival: boolean;
  /** An operator wants this node to be primary, so it waits only for the mandate to end. */
  readonly isPreferred: boolean;
  /** The served files of tables of which this node has no intact copy. */
  readonly lackedFileCount: number;
}

/** The earliest time for a claim; Infinity if the node must wait for another. */
export function claimAtMs(view: ElectionView, members: Membership, nowMs: number): number {
  const { last, logEnd, recordAtMs, endReachedAtMs, hasResigned, hasSeed, hasRival } = view;
  const peers = members.alive(nowMs).filter(({ role, isAhead }) =>
    role !== "loading" && (!hasRival || isAhead === true)
  );
  // The log must be rebuilt by a peer if that peer holds more of the lost records than this node.
  const holdsMore = (peer: Peer) =>
    (peer.isAhead === true || peer.last.sequence > logEnd) && compareProgress(peer.last, last) > 0;
  if (peers.some(holdsMore)) return Infinity;
  const rank = peers.filter((peer) => peer.role === "replica" && claimsFirst(peer, view)).length;
  if (hasRival) return endReachedAtMs + CLAIM_MS + rank * CLAIM_RANK_MS;
  if (view.isPreferred && !hasResigned) return Math.max(recordAtMs, endReachedAtMs) + CLAIM_MS;
  const hasLivePrimary = members.primary(last.epoch, nowMs) !== null;
  const waitMs = hasResigned ? 0 : hasSeed ? SEED_CLAIM_MS : hasLivePrimary ? STUCK_MS : CLAIM_MS;
  return Math.max(recordAtMs, endReachedAtMs) + waitMs + rank * CLAIM_RANK_MS;
}

/** Returns a positive number if `a` is the better primary: by its log, and then by its tables' files. */
function compareCandidates(a: Candidate, b: Candidate): number {
  return compareProgress(a.last, b.last) || (b.lackedFileCount ?? 0) - (a.lackedFileCount ?? 0);
}

/** Whether the peer claims before this node. Ties go to the lower node ID. */
function claimsFirst(peer: Peer, view: ElectionView): boolean {
  const ahead = compareCandidates(peer, view);
  return peer.isPreferred === true || ahead > 0 || ahead === 0 && peer.node < view.node;
}
