// Sends this node's heartbeats, and tracks the other nodes' health, roles and replication progress.
import {
  type ClusterBoard,
  type GroupOfSlots,
  type MemberFacts,
} from "../../process/cluster_board.ts";
import type { Ring } from "../../wal/ring.ts";
import { ReplicaProgress } from "./replica_progress.ts";
import { isSameEpoch } from "./batch.ts";
import type { GroupMember } from "./group_member.ts";
import { healthOf, type Heartbeat, Membership, type Peer } from "./membership.ts";

export interface HeartbeatOptions {
  readonly node: string;
  readonly address: string;
  /** The address for HTTP clients; null without HTTP. */
  readonly http: string | null;
  /** The cluster's name. */
  readonly name: string;
  readonly group: number;
  readonly ring: Ring;
  readonly board: ClusterBoard;
  readonly beat: (heartbeat: Heartbeat) => void;
}

type MemberStatus = Pick<GroupMember, "role" | "last" | "skipped">;

export class Heartbeats {
  /** The nodes of this shard group. */
  readonly members = new Membership();
  readonly #options: HeartbeatOptions;
  readonly #status: () => MemberStatus;
  /** By group number. */
  readonly #otherGroups = new Map<number, Membership>();
  readonly #progress = new ReplicaProgress();
  /**
   * Replicas are polled after each batch up to this ring cursor; null if no reply waits for them.
   */
  #pollUntil: number | null = null;
  /** The sequence at which this replica must report to the primary. */
  #reportAt = Infinity;

  /** `status` returns this node's current state. */
  constructor(options: HeartbeatOptions, status: () => MemberStatus) {
    this.#options = options;
    this.#status = status;
  }

  onHeartbeat(heartbeat: Heartbeat, group: number, nowMs: number): void {
    if (group !== this.#options.group) {
      const members = this.#otherGroups.get(group) ?? new Membership();
      this.#otherGroups.set(group, members);
      return members.onHeartbeat(heartbeat, nowMs);
    }
    this.members.onHeartbeat(heartbeat, nowMs);
    if (heartbeat.node === this.#options.node) return;
    if (heartbeat.isAsking === true && this.#status().role !== "primary") {
      this.#reportAt = heartbeat.last.sequence;
      this.report();
    }
    this.#updateReplicaProgress(nowMs);
  }

  // ---- replication progress ---------------------------------------------------------------------

  /** Called when this node becomes primary. */
  becomePrimary(): void {
    const { ring, board } = this.#options, cursor = ring.synced;
    this.#progress.becomePrimary({ sequence: this.#status().last.sequence, cursor });
    board.everywhere = (cursor - 1) | 0;
  }

  /** The last committed record covers the ring up to `cursor`. */
  accept(cursor: number): void {
    this.#progress.accept({ sequence: this.#status().last.sequence, cursor });
  }

  /** Polls the replicas if a reply waits for them. */
  pollReplicas(nowMs: number): void {
    const { board, ring } = this.#options;
    // A waiting reply's cursor is at or before the current tail.
    if (board.takeEverywhereWanted()) this.#pollUntil = ring.tail;
    if (this.#pollUntil === null) return;
    if (ring.isSynced(this.#pollUntil)) this.#pollUntil = null;
    this.#send(true);
    this.#updateReplicaProgress(nowMs);
  }

  /** Whether the primary awaits a report for a record that this replica has not reached. */
  get isPolled(): boolean {
    return this.#reportAt !== Infinity;
  }

  /** Sends the awaited report once this replica has reached the record. */
  report(): void {
    if (this.#status().last.sequence < this.#reportAt) return;
    this.#reportAt = Infinity;
    this.#send(false);
  }

  /** Publishes the cursor that all replicas have applied. */
  #updateReplicaProgress(nowMs: number): void {
    const { role, last: { epoch } } = this.#status(), { node, board } = this.#options;
    if (role !== "primary") return;
    const replicas = [...this.members.peers].filter((peer) =>
      peer.node !== node && peer.role !== "loading" && healthOf(peer, nowMs) !== "dead"
    );
    // A replica in another epoch has none of this primary's changes.
    const cursor = this.#progress.appliedByAll(
      replicas.map(({ last }) => isSameEpoch(last.epoch, epoch) ? last.sequence : 0),
    );
    if (cursor === board.everywhere) return;
    board.everywhere = cursor;
    board.tellProgress();
  }

  // ---- topology ---------------------------------------------------------------------------------

  /** Sends a heartbeat, and publishes the topology to this node's workers. */
  beat(
    slotsByGroup: ReadonlyMap<number, GroupOfSlots["slots"]>,
    loads: number,
    nowMs: number,
  ): void {
    const { node, name, board } = this.#options, { role, last, skipped } = this.#status();
    this.#send(false);
    this.#updateReplicaProgress(nowMs);
    const members = [
      { node, ...this.#addresses, role, health: "alive" as const, sequence: last.sequence },
      ...[...this.members.peers].filter((peer) => peer.node !== node)
        .map((peer) => factsOf(peer, nowMs)),
    ];
    const groups = this.#groups(slotsByGroup, members, nowMs);
    board.tell({ name, epoch: last.epoch.number, groups, members, skipped, loads });
  }

  /** All shard groups that have nodes or slots. */
  #groups(
    slotsByGroup: ReadonlyMap<number, GroupOfSlots["slots"]>,
    own: readonly MemberFacts[],
    nowMs: number,
  ): GroupOfSlots[] {
    const { group } = this.#options;
    const numbers = new Set([group, ...this.#otherGroups.keys(), ...slotsByGroup.keys()]);
    return [...numbers].sort((a, b) => a - b).map((number) => ({
      number,
      slots: slotsByGroup.get(number) ?? [],
      members: number === group
        ? own
        : [...this.#otherGroups.get(number)?.peers ?? []].map((peer) => factsOf(peer, nowMs)),
    }));
  }

  #send(isAsking: boolean): void {
    const { node, beat } = this.#options, { role, last } = this.#status();
    beat({ node, ...this.#addresses, role, last, ...isAsking ? { isAsking } : {} });
  }

  get #addresses() {
    const { address, http } = this.#options;
    return http === null ? { address } : { address, http };
  }
}

function factsOf(peer: Peer, nowMs: number): MemberFacts {
  const { node, address, http, role, last: { sequence } } = peer;
  const facts = { node, address, role, health: healthOf(peer, nowMs), sequence };
  return http === undefined ? facts : { ...facts, http };
}
