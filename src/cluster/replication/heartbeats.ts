// What a node tells all others of itself twice a second, and what it knows of them: who lives, who leads, and how far the
// replicas are for whom a reply waits. It decides nothing about the log.
import {
  type ClusterBoard,
  type GroupOfSlots,
  type MemberFacts,
} from "../../process/cluster_board.ts";
import type { Ring } from "../../wal/ring.ts";
import { AppliedPlaces } from "./replica_progress.ts";
import { isSameEpoch } from "./batch.ts";
import type { GroupMember } from "./group_member.ts";
import { healthOf, type Heartbeat, Membership, type Peer } from "./membership.ts";

export interface HeartbeatOptions {
  readonly node: string;
  readonly address: string;
  /** Where clients of HTTP reach this node; null: nowhere. */
  readonly http: string | null;
  /** The cluster's. */
  readonly name: string;
  readonly group: number;
  readonly ring: Ring;
  readonly board: ClusterBoard;
  readonly beat: (heartbeat: Heartbeat) => void;
}

type Told = Pick<GroupMember, "role" | "last" | "skipped">;

export class Heartbeats {
  /** Nodes of the own group. */
  readonly members = new Membership();
  readonly #options: HeartbeatOptions;
  readonly #told: () => Told;
  /** Nodes of other groups, by its number. */
  readonly #neighbours = new Map<number, Membership>();
  readonly #places = new AppliedPlaces();
  /** Replicas are asked with each record up to this place in the ring; null: nobody waits for them. */
  #asksTo: number | null = null;
  /** The record at which the primary wants to hear of this replica. */
  #reportsAt = Infinity;

  /** `told` gives what there is to say of this node at the moment. */
  constructor(options: HeartbeatOptions, told: () => Told) {
    this.#options = options;
    this.#told = told;
  }

  hear(heartbeat: Heartbeat, group: number, nowMs: number): void {
    if (group !== this.#options.group) {
      const members = this.#neighbours.get(group) ?? new Membership();
      this.#neighbours.set(group, members);
      return members.hear(heartbeat, nowMs);
    }
    this.members.hear(heartbeat, nowMs);
    if (heartbeat.node === this.#options.node) return;
    if (heartbeat.isAsking === true && this.#told().role !== "primary") {
      this.#reportsAt = heartbeat.last.sequence;
      this.report();
    }
    this.#lookEverywhere(nowMs);
  }

  // ---- how far the replicas are -----------------------------------------------------------------------

  /** This node leads from the last record on. */
  lead(): void {
    const { ring, board } = this.#options, cursor = ring.synced;
    this.#places.lead({ sequence: this.#told().last.sequence, cursor });
    board.everywhere = (cursor - 1) | 0;
  }

  /** The last record has all of the ring up to this place. */
  accept(cursor: number): void {
    this.#places.accept({ sequence: this.#told().last.sequence, cursor });
  }

  /** Asks the replicas how far they are, if a reply waits for that. */
  ask(nowMs: number): void {
    const { board, ring } = this.#options;
    // Who waits for a place has seen it in the ring before.
    if (board.takeEverywhereWanted()) this.#asksTo = ring.tail;
    if (this.#asksTo === null) return;
    if (ring.isSynced(this.#asksTo)) this.#asksTo = null;
    this.#send(true);
    this.#lookEverywhere(nowMs);
  }

  /** Whether the primary wants to hear of a record that this replica did not have. */
  get isAsked(): boolean {
    return this.#reportsAt !== Infinity;
  }

  /** Says how far this replica is, once it is where the primary asked for that. */
  report(): void {
    if (this.#told().last.sequence < this.#reportsAt) return;
    this.#reportsAt = Infinity;
    this.#send(false);
  }

  /** Whether the replicas have all that a reply waits for. */
  #lookEverywhere(nowMs: number): void {
    const { role, last: { epoch } } = this.#told(), { node, board } = this.#options;
    if (role !== "primary") return;
    const replicas = [...this.members.peers].filter((peer) =>
      peer.node !== node && peer.role !== "loading" && healthOf(peer, nowMs) !== "dead"
    );
    // Who has not counted this node's claim has nothing of what it did since.
    const cursor = this.#places.reach(
      replicas.map(({ last }) => isSameEpoch(last.epoch, epoch) ? last.sequence : 0),
    );
    if (cursor === board.everywhere) return;
    board.everywhere = cursor;
    board.tellProgress();
  }

  // ---- what others and clients are told ---------------------------------------------------------------

  /** Tells the other nodes, and the own workers. `shares`: the slots of each group. */
  beat(
    shares: ReadonlyMap<number, GroupOfSlots["slots"]>,
    loads: number,
    nowMs: number,
  ): void {
    const { node, name, board } = this.#options, { role, last, skipped } = this.#told();
    this.#send(false);
    this.#lookEverywhere(nowMs);
    const members = [
      { node, ...this.#ways, role, health: "alive" as const, sequence: last.sequence },
      ...[...this.members.peers].filter((peer) => peer.node !== node)
        .map((peer) => factsOf(peer, nowMs)),
    ];
    const groups = this.#groups(shares, members, nowMs);
    board.tell({ name, epoch: last.epoch.number, groups, members, skipped, loads });
  }

  /** All groups of the cluster that have nodes or slots. */
  #groups(
    shares: ReadonlyMap<number, GroupOfSlots["slots"]>,
    own: readonly MemberFacts[],
    nowMs: number,
  ): GroupOfSlots[] {
    const { group } = this.#options;
    const numbers = new Set([group, ...this.#neighbours.keys(), ...shares.keys()]);
    return [...numbers].sort((a, b) => a - b).map((number) => ({
      number,
      slots: shares.get(number) ?? [],
      members: number === group
        ? own
        : [...this.#neighbours.get(number)?.peers ?? []].map((peer) => factsOf(peer, nowMs)),
    }));
  }

  #send(isAsking: boolean): void {
    const { node, beat } = this.#options, { role, last } = this.#told();
    beat({ node, ...this.#ways, role, last, ...isAsking ? { isAsking } : {} });
  }

  get #ways() {
    const { address, http } = this.#options;
    return http === null ? { address } : { address, http };
  }
}

function factsOf(peer: Peer, nowMs: number): MemberFacts {
  const { node, address, http, role, last: { sequence } } = peer;
  const facts = { node, address, role, health: healthOf(peer, nowMs), sequence };
  return http === undefined ? facts : { ...facts, http };
}
