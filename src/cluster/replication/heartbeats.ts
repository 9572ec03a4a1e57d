// Sends this node's heartbeats, and tracks the other nodes' health, roles and replication progress.
import { slotCount, SLOTS } from "../../bytes/slots.ts";
import type { Settings } from "../../config/settings.ts";
import { LATEST_FORMAT_LEVEL } from "../../process/format_levels.ts";
import {
  type GroupFacts,
  type GroupOfSlots,
  isLeading,
  type MemberFacts,
  type PortAddresses,
  type SharedClusterState,
} from "../../process/shared_cluster_state.ts";
import type { Ring } from "../../wal/ring.ts";
import { ReplicaProgress } from "./replica_progress.ts";
import { isSameEpoch } from "./batch.ts";
import type { GroupMember } from "./group_member.ts";
import {
  type Condition,
  type Handover,
  healthOf,
  type Heartbeat,
  Membership,
  type Peer,
} from "./membership.ts";

/** How long slots without any live node are still expected to get a primary. */
const SETTLING_MS_MAX = 20_000;

export interface HeartbeatOptions {
  /** The node's internal ID, which is new with each start. */
  readonly node: string;
  /** The ID that clients see. */
  readonly id: string;
  readonly address: string;
  /** The address for HTTP clients; null without HTTP. */
  readonly http: string | null;
  readonly ports: PortAddresses;
  readonly settings: Pick<Settings, "maxmemoryBytes">;
  /** The cluster's name. */
  readonly name: string;
  /** The shard group's number. Group 1 starts with all slots. */
  readonly group: number;
  readonly ring: Ring;
  readonly clusterState: SharedClusterState;
  /** Broadcasts a heartbeat. */
  readonly beat: (heartbeat: Heartbeat) => void;
}

type MemberStatus = Pick<GroupMember, "role" | "last" | "skipped" | "isAhead" | "isPreferred">;

export class Heartbeats {
  /** The nodes of this shard group. */
  readonly members = new Membership();
  /** Set while this node needs a snapshot from after this sequence. */
  needsSnapshotAfter: number | null = null;
  /** Why this node does not serve in its role, or null. */
  condition: Condition | null = null;
  /** Set while this primary hands over to a replica. */
  handover: Handover | null = null;
  /**
   * The number of periodic heartbeats sent since this node last received one of its own from NATS.
   */
  unechoedBeats = 0;

  readonly #options: HeartbeatOptions;
  readonly #status: () => MemberStatus;
  /** The nodes of the other shard groups, by group number. */
  readonly #otherGroups = new Map<number, Membership>();
  /** The latest known primary of each group. */
  readonly #primaries = new Map<number, MemberFacts>();
  readonly #progress = new ReplicaProgress();
  /**
   * The replicas are polled after each batch, until the ring is committed up to this cursor. Null if
   * no client's reply is waiting for replicas.
   */
  #pollUntil: number | null = null;
  /** The earliest and the latest sequence for which the primary awaits this replica's report. */
  #nextReportSequence = Infinity;
  #lastReportSequence = 0;
  /** When the slot map was last complete, or about to be. */
  #expectedAtMs = -Infinity;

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

  /** The nodes of all shard groups that have not been forgotten, whatever their health. */
  get knownNodes(): Peer[] {
    return [this.members, ...this.#otherGroups.values()].flatMap(({ current }) => current);
  }

  /** The numbers of the other groups that have been heard. */
  get otherGroups(): number[] {
    return [...this.#otherGroups.keys()];
  }

  /** Like `knownNodes`, for one group. */
  knownNodesOf(group: number): Peer[] {
    return this.#membersOf(group)?.current ?? [];
  }

  #membersOf(group: number): Membership | undefined {
    return group === this.#options.group ? this.members : this.#otherGroups.get(group);
  }

  /** Returns the node of a group that reports itself as its latest primary, if it is alive. */
  primaryOf(group: number, nowMs: number): Peer | undefined {
    return this.#membersOf(group)?.alive(nowMs).filter(({ role }) => role === "primary")
      .sort((a, b) => b.last.epoch.number - a.last.epoch.number).at(0);
  }

  /** Records a heartbeat. Returns whether the topology has changed. */
  onHeartbeat(heartbeat: Heartbeat, group: number, nowMs: number): boolean {
    if (group !== this.#options.group) {
      const members = this.#otherGroups.getOrInsertComputed(group, () => new Membership());
      return members.onHeartbeat(heartbeat, nowMs);
    }
    const hasChanged = this.members.onHeartbeat(heartbeat, nowMs);
    if (heartbeat.node === this.#options.node) {
      this.unechoedBeats = 0;
      return false;
    }
    if (heartbeat.isAsking === true && this.#status().role !== "primary") {
      this.#lastReportSequence = heartbeat.last.sequence;
      this.#nextReportSequence = Math.min(this.#nextReportSequence, this.#lastReportSequence);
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

  /** Records that the last committed record covers the ring up to `cursor`. */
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
    return this.#nextReportSequence !== Infinity;
  }

  /** Sends the awaited report once this replica has reached the record. */
  report(): void {
    const { sequence } = this.#status().last;
    if (sequence < this.#nextReportSequence) return;
    this.#nextReportSequence = sequence < this.#lastReportSequence
      ? this.#lastReportSequence
      : Infinity;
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
    status: Pick<GroupFacts, "loads" | "problem" | "isDown" | "durability">,
    nowMs: number,
  ): void {
    const { node, address, name, clusterState } = this.#options, { last, skipped } = this.#status();
    const own = { ...this.#heartbeat(), firstSeenAtMs: nowMs, lastSeenAtMs: nowMs };
    // A primary that rejects writes must not pass a load balancer's check of the role.
    if (status.isDown === true && own.role === "primary") own.role = "replica";
    const others = this.members.current.filter((peer) =>
      peer.node !== node && (peer.address !== address || healthOf(peer, nowMs) === "alive")
    );
    const members = factsOf([own, ...others], nowMs);
    const groups = this.#groups(slotsByGroup, members, nowMs);
    const epoch = last.epoch.number, isSettling = this.#isSettling(groups, nowMs);
    clusterState.setFacts({ name, epoch, groups, members, skipped, isSettling, ...status });
  }

  /** Whether some slots lack a primary, but are expected to get one soon. */
  #isSettling(groups: readonly GroupOfSlots[], nowMs: number): boolean {
    const slotsOf = (test: (member: MemberFacts) => boolean) =>
      slotCount(groups.filter(({ members }) => members.some(test)).flatMap(({ slots }) => slots));
    const served = slotsOf(isLeading);
    // Restart the timeout if no primary is known yet, if all slots are served, or if a group
    // without a primary still has a live node to elect.
    const isElecting = slotsOf(({ health }) => health === "alive") > served;
    if (served === 0 || served >= SLOTS || isElecting) this.#expectedAtMs = nowMs;
    return served < SLOTS && nowMs - this.#expectedAtMs < SETTLING_MS_MAX;
  }

  /** All shard groups that have nodes or slots. */
  #groups(
    slotsByGroup: ReadonlyMap<number, GroupOfSlots["slots"]>,
    own: readonly MemberFacts[],
    nowMs: number,
  ): GroupOfSlots[] {
    const { group } = this.#options;
    const numbers = new Set([group, ...this.#otherGroups.keys(), ...slotsByGroup.keys()]);
    return [...numbers].sort((a, b) => a - b).map((number): GroupOfSlots => {
      const members = number === group
        ? own
        : factsOf(this.#otherGroups.get(number)?.current ?? [], nowMs);
      const leading = members.find(isLeading);
      if (leading !== undefined) this.#primaries.set(number, { ...leading, health: "suspect" });
      const lastPrimary = leading === undefined
        ? this.#primaries.get(number) ?? members.find(({ role }) => role === "primary")
        : undefined;
      return { number, slots: slotsByGroup.get(number) ?? [], members, lastPrimary };
    }).filter(({ slots, members }) => slots.length > 0 || members.length > 0);
  }

  #send(isAsking: boolean): void {
    this.#options.beat({ ...this.#heartbeat(), ...isAsking ? { isAsking } : {} });
  }

  #heartbeat(): Heartbeat {
    const { node, id, address, http, ports, settings } = this.#options;
    const { lackedFileCount } = this.#options.clusterState;
    const { role, last, isAhead, isPreferred } = this.#status(),
      { needsSnapshotAfter, condition, handover } = this;
    return {
      node,
      id,
      address,
      role,
      last,
      ports,
      formatLevelMax: LATEST_FORMAT_LEVEL,
      maxmemoryBytes: settings.maxmemoryBytes,
      ...condition === null ? {} : { condition },
      ...handover === null ? {} : { handover },
      ...http === null ? {} : { http },
      ...isAhead ? { isAhead } : {},
      ...isPreferred ? { isPreferred } : {},
      ...lackedFileCount > 0 ? { lackedFileCount } : {},
      ...needsSnapshotAfter === null ? {} : { needsSnapshotAfter },
    };
  }
}

/** Describes the peers to clients. A deposed primary that does not know it yet is a replica. */
function factsOf(peers: readonly Peer[], nowMs: number): MemberFacts[] {
  const epochs = peers.filter(({ role }) => role === "primary").map(({ last }) =>
    last.epoch.number
  );
  return peers.map((peer) => {
    const { node, id = node, address, http, ports, condition, handover, last } = peer;
    const heard = healthOf(peer, nowMs), epoch = last.epoch.number;
    const isReplaced = peer.role === "primary" && heard === "alive" && epoch < Math.max(...epochs);
    const role = condition === "catching-up" ? "loading" : isReplaced ? "replica" : peer.role;
    return {
      node: id,
      inbox: node,
      address,
      ports,
      role,
      health: heard === "alive" && condition === "down" ? "suspect" : heard,
      sequence: last.sequence,
      epoch,
      ...http !== undefined && { http },
      ...handover !== undefined && { isSwitching: true },
    };
  });
}
