// When a replica may claim to lead its group: what it has read of the log and heard of others in, a time out.
//
// Safety does not rest on this: the log takes one claim of several. It keeps a primary's lease apart from the next
// one's, lets the replica that is furthest go first, and waits where a claim would lose what another node still holds.
import { CLAIM_MS, CLAIM_RANK_MS, STUCK_MS } from "../../limits.ts";
import type { CountedRecord } from "./batch.ts";
import { progress } from "./log_history.ts";
import type { Membership, Peer } from "./membership.ts";

export interface ElectionView {
  readonly node: string;
  /** The record that counted last, to this node; with changes that the log has lost, where those end. */
  readonly last: CountedRecord;
  /** The log's end when this node last asked for it. */
  readonly logEnd: number;
  /** When it last received a record, and when it reached the log's end after a start or an interruption. */
  readonly recordAtMs: number;
  readonly endReachedAtMs: number;
  readonly hasResigned: boolean;
}

/** From when on the node may claim, as things are now; Infinity: it has to wait for another. */
export function claimAtMs(view: ElectionView, members: Membership, nowMs: number): number {
  const { last, logEnd, recordAtMs, endReachedAtMs, hasResigned } = view;
  const peers = members.alive(nowMs).filter(({ role }) => role !== "loading");
  // The log has lost its end, and the peer has more of it than this node: it renews the log.
  if (peers.some((peer) => peer.last.sequence > logEnd && progress(peer.last, last) > 0)) {
    return Infinity;
  }
  const further = peers.filter((peer) => peer.role === "replica" && isBefore(peer, view)).length;
  const isLed = members.primary(last.epoch, nowMs) !== null;
  const waitMs = hasResigned ? 0 : isLed ? STUCK_MS : CLAIM_MS;
  return Math.max(recordAtMs, endReachedAtMs) + waitMs + further * CLAIM_RANK_MS;
}

/** Of two that are as far, the one with the lower id goes first. */
function isBefore(peer: Peer, { node, last }: ElectionView): boolean {
  const ahead = progress(peer.last, last);
  return ahead > 0 || ahead === 0 && peer.node < node;
}
