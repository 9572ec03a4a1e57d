// Sends this node's heartbeats, and tracks the other nodes' health, roles and replication progress.
import {
  type GroupFacts,
  type GroupOfSlots,
  type MemberFacts,
  type SharedClusterState,
} from "../../process/shared_cluster_state.ts";
import type { Ring } from "../../wal/ring.ts";
import { ReplicaProgress } from "./replica_progress.ts";
import { isSameEpoch } from "./batch.ts";
import type { GroupMember } from "./group_member.ts";
import { healthOf, type Heartbeat, Membership, type Peer } from "./membership.ts";

export interface HeartbeatOptions {
  readonly node: string;
  /** The ID that clients see. */
  readonly id: string;
  readonly address: string;
  /** The address for HTTP clients; null without HTTP. */
  readonly http: string | null;
  /** The cluster's name. */
  readonly name: string;
  readonly group: number;
  readonly ring: Ring;
  readonly clusterState: SharedClusterState;
  readonly beat: (heartbeat: Heartbeat) => void;
}

type MemberStatus = Pick<GroupMember, "role" | "last" | "skipped" | "isAhead">;

export class Heartbeats {
  /** The nodes of this shard group. */
  readonly members = new Membership();
  /** Set while this node needs a snapshot from after this sequence. */
  needsSnapshotAfter: number | null = null;

  readonly #options: HeartbeatOptions;
  readonly #status: () => MemberStatus;
  /** By group number. */
  readonly #otherGroups = new Map<number, Membership>();
  readonly #progress = new ReplicaProgress();
  /**
   * Replicas are polled after each batch up to this ring cursor; null if no reply waits for them.
   */
  #pollUntil: number | null = null;
  /** The sequences at which this replica must report to the primary: the next and the last. */
  #reportAt = Infinity;
  #lastReportAt = 0;

  /** `status` returns this node's current state. */
  constructor(options: HeartbeatOptions, status: () => MemberStatus) {
    this.#options = options;
    this.#status = status;
  }

  /** The other nodes of this group that are not dead. */
  peers(nowMs: number): Peer[] {
    return this.members.current.filter((peer) =>
      peer.node !== this.#options.node && healthOf(peer, nowMs) !== "dead"
    );
  }

  /** Returns whether the sender is new, or has a new role. */
  onHeartbeat(heartbeat: Heartbeat, group: number, nowMs: number): boolean {
    if (group !== this.#options.group) {
      const members = this.#otherGroups.get(group) ?? new Membership();
      this.#otherGroups.set(group, members);
      return members.onHeartbeat(heartbeat, nowMs);
    }
    const hasChanged = this.members.onHeartbeat(heartbeat, nowMs);
    if (heartbeat.node === this.#options.node) return false;
    if (heartbeat.isAsking === true && this.#status().role !== "primary") {
      this.#lastReportAt = heartbeat.last.sequence;
      this.#reportAt = Math.min(this.#reportAt, this.#lastReportAt);
      this.report();
    }
    this.#updateReplicaProgress(nowMs);
    return hasChanged;
  }

  /** Forgets nodes that are gone. Call only while the log works. */
  prune(nowMs: number): void {
    for (const members of [this.members, ...this.#otherGroups.values()]) members.prune(nowMs);
  }

  // ---- replication progress ---------------------------------------------------------------------

  /** Called when this node becomes primary. */
  becomePrimary(): void {
    const { ring, clusterState } = this.#options, cursor = ring.synced;
    this.#progress.becomePrimary({ sequence: this.#status().last.sequence, cursor });
    clusterState.everywhere = (cursor - 1) | 0;
    clusterState.setReplicaCursors([]);
  }

  /** The last committed record covers the ring up to `cursor`. */
  accept(cursor: number): void {
    this.#progress.accept({ sequence: this.#status().last.sequence, cursor });
  }

  /** Polls the replicas if a reply waits for them. */
  pollIfWanted(nowMs: number): void {
    const { clusterState, ring } = this.#options;
    // A waiting reply's cursor is at or before the current tail.
    if (clusterState.takeEverywhereWanted()) this.#pollUntil = ring.tail;
    if (this.#pollUntil === null) return;
    if (ring.isSynced(this.#pollUntil)) this.#pollUntil = null;
    this.poll();
    this.#updateReplicaProgress(nowMs);
  }

  /** Asks the replicas to report once they have applied the last committed record. */
  poll(): void {
    this.#send(true);
  }

  /** Whether the primary awaits a report for a record that this replica has not reached. */
  get isPolled(): boolean {
    return this.#reportAt !== Infinity;
  }

  /** Sends the awaited report once this replica has reached the record. */
  report(): void {
    const { sequence } = this.#status().last;
    if (sequence < this.#reportAt) return;
    this.#reportAt = sequence < this.#lastReportAt ? this.#lastReportAt : Infinity;
    this.#send(false);
  }

  /** Publishes the cursor of each replica, and the cursor that all replicas have reached. */
  #updateReplicaProgress(nowMs: number): void {
    const { role, last: { epoch } } = this.#status(), { clusterState } = this.#options;
    if (role !== "primary") return;
    // A replica in another epoch has none of this primary's changes.
    const sequences = this.peers(nowMs).filter(({ role }) => role !== "loading")
      .map(({ last }) => isSameEpoch(last.epoch, epoch) ? last.sequence : 0);
    clusterState.everywhere = this.#progress.appliedByAll(sequences);
    clusterState.setReplicaCursors(sequences.map((sequence) => this.#progress.cursorAt(sequence)));
    clusterState.notifyProgress();
  }

  // ---- topology ---------------------------------------------------------------------------------

  beat(nowMs: number): void {
    this.#send(false);
    this.#updateReplicaProgress(nowMs);
  }

  /** Publishes the topology to this node's workers. */
  publish(
    slotsByGroup: ReadonlyMap<number, GroupOfSlots["slots"]>,
    status: Pick<GroupFacts, "loads" | "problem">,
    nowMs: number,
  ): void {
    const { node, address, name, clusterState } = this.#options, { last, skipped } = this.#status();
    const own = { ...this.#heartbeat(), firstSeenAtMs: nowMs, lastSeenAtMs: nowMs };
    const others = this.members.current.filter((peer) =>
      peer.node !== node && (peer.address !== address || healthOf(peer, nowMs) === "alive")
    );
    const members = factsOf([own, ...others], nowMs);
    const groups = this.#groups(slotsByGroup, members, nowMs);
    clusterState.setFacts({ name, epoch: last.epoch.number, groups, members, skipped, ...status });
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
        : factsOf(this.#otherGroups.get(number)?.current ?? [], nowMs),
    })).filter(({ slots, members }) => slots.length > 0 || members.length > 0);
  }

  #send(isAsking: boolean): void {
    this.#options.beat({ ...this.#heartbeat(), ...isAsking ? { isAsking } : {} });
  }

  #heartbeat(): Heartbeat {
    const { node, id, address, http } = this.#options, { role, last, isAhead } = this.#status();
    const { needsSnapshotAfter } = this;
    return {
      node,
      id,
      address,
      role,
      last,
      ...http === null ? {} : { http },
      ...isAhead ? { isAhead } : {},
      ...needsSnapshotAfter === null ? {} : { needsSnapshotAfter },
    };
  }
}

/** Describes the peers. A deposed primary that has not reported since is shown as a replica. */
function factsOf(peers: readonly Peer[], nowMs: number): MemberFacts[] {
  const epochs = peers.filter(({ role }) => role === "primary").map(({ last }) =>
    last.epoch.number
  );
  return peers.map((peer) => {
    const { node, id = node, address, http, last: { sequence, epoch: { number: epoch } } } = peer;
    const health = healthOf(peer, nowMs);
    const isReplaced = peer.role === "primary" && health === "alive" && epoch < Math.max(...epochs);
    const role = isReplaced ? "replica" : peer.role;
    return {
      node: id,
      address,
      role,
      health,
      sequence,
      epoch,
      ...http === undefined ? {} : { http },
    };
  });
}
